/**
 * Sends the requests of a file one after the other, and prints the responses as JSON. An event stream is read up to the end
 * of its state. One process for all of them costs a fraction of one curl each, and `node:https` a fraction of `fetch`.
 *
 *   node request-list.ts FILE     FILE has a `RequestList`
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";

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
  const sent = content === undefined ? "" : JSON.stringify(content);
  const headers = { "X-Consul-Token": token, "Content-Length": Buffer.byteLength(sent) };
  const call = request(origin + target, { method, headers, timeout: 60_000 }).end(sent);
  call.on("timeout", () => call.destroy(new Error(`${method} ${target}: no answer within a minute`)));
  const [response] = (await once(call, "response")) as [IncomingMessage];
  let body = "";
  for await (const text of response.setEncoding("utf8")) {
    body += text;
    if (/^event: synced\n.*\n\n/ms.test(body)) break;
  }
  const fields = Object.entries(response.headers).map(([name, value]) => [name, String(value)]);
  responses.push({ status: response.statusCode ?? 0, headers: Object.fromEntries(fields), body });
}
process.stdout.write(JSON.stringify(responses));
