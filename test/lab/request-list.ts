/**
 * Sends the requests of a file one after the other, and prints the responses as JSON. An event stream is read up to the end
 * of its state. One process for all of them costs a fraction of one curl each.
 *
 *   node request-list.ts FILE     FILE has a `RequestList`
 */
import { readFileSync } from "node:fs";

export interface RequestList {
  readonly origin: string;
  readonly requests: readonly {
    readonly token: string;
    readonly method: string;
    readonly target: string;
    readonly body?: unknown;
  }[];
}

export interface ListedResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

const { origin, requests }: RequestList = JSON.parse(readFileSync(process.argv[2] ?? "", "utf8"));
const responses: ListedResponse[] = [];
for (const { token, method, target, body: content } of requests) {
  const response = await fetch(origin + target, {
    method,
    headers: { "X-Consul-Token": token },
    redirect: "manual",
    signal: AbortSignal.timeout(60_000),
    ...(content !== undefined && { body: JSON.stringify(content) }),
  });
  let body = "";
  for await (const text of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    body += text;
    if (/^event: synced\n.*\n\n/ms.test(body)) break;
  }
  responses.push({ status: response.status, headers: Object.fromEntries(response.headers), body });
}
process.stdout.write(JSON.stringify(responses));
