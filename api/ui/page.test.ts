/** The page's files and its event stream, over real connections. test/long/web.test.ts opens them in a browser. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { listen, startApi } from "../../test/fixtures/api.ts";
import { EventReader } from "../../test/fixtures/events.ts";
import { guardedApi } from "../../test/fixtures/guarded-api.ts";
import { type ApiHandler, isByteStream, jsonText, plainText } from "../http/request.ts";
import { pageLimits } from "./limits.ts";
import { withPage } from "./with-page.ts";

/** Shortens the pauses between reads. */
const clock = {
  ...systemClock,
  sleep: (ms: number, signal?: AbortSignal) => systemClock.sleep(ms / 100, signal),
};

const get = (handle: ApiHandler, target: string, headers: Record<string, string> = {}) =>
  handle({ method: "GET", target, headers, body: new Uint8Array(0) });

const streamOf = (...sources: readonly string[]) =>
  `/ui/events?${new URLSearchParams(sources.map((source): [string, string] => ["source", source]))}`;

async function follow(api: ApiHandler, ...sources: readonly string[]) {
  const http = await listen(withPage(api, clock));
  const reader = await EventReader.open(http.port, streamOf(...sources));
  onTestFinished(() => http.close());
  const next = async (event: string) => (await reader.until(event)).at(-1)?.data;
  return { reader, next };
}

describe("the page", () => {
  const handle = withPage(async () => plainText(200, "API"), clock);

  test.each([
    ["/", "text/html,application/xhtml+xml,*/*;q=0.8", 302],
    ["/", "*/*", 200],
    ["/", "", 200],
    ["/ui", "", 302],
    ["/v1/status/leader", "text/html", 200],
    ["/ui/../package.json", "", 404],
    ["/ui/constructor", "", 404],
  ])("GET %s with Accept %j returns %d", async (target, accept, status) => {
    const response = await get(handle, target, { accept });
    expect(response.status).toBe(status);
    expect(response.headers["Location"]).toBe(status === 302 ? "ui/" : undefined);
  });

  test("is built from the sources, under a policy without inline code", async () => {
    const [html, script] = await Promise.all([get(handle, "/ui/"), get(handle, "/ui/page.js")]);
    expect(html.body).toContain('<script type="module" src="page.js">');
    expect(html.headers["Content-Security-Policy"]).toMatch(/^default-src 'none'; script-src 'self';/);
    expect(html.headers["Content-Security-Policy"]).not.toContain("unsafe");
    expect(script.body).toContain("X-Consul-Token");
  });
});

describe("the page's stream", () => {
  test("carries the changes of the catalog and of a key", async () => {
    const { handle, writer, consul } = await startApi();
    const { next } = await follow(handle, "/v1/heddle/watch/services", "/v1/heddle/kv/a");
    await next("synced");
    await consul.agent.service.register({ name: "web" });
    expect(await next("add")).toMatchObject({ name: "web" });
    await writer.kvPut("a", Buffer.from("1"));
    expect(await next("value")).toMatchObject({ body: { key: "a", value: "MQ==" } });
  });

  test("reads with the token of the request", async () => {
    const { handle, tokenFor } = await guardedApi();
    const { secret } = await tokenFor('service "web" { policy = "read" } node "n1" { policy = "read" }');
    const target = streamOf("/v1/heddle/watch/services", "/v1/heddle/kv/vault");
    const { body } = await get(withPage(handle, clock), target, { "x-consul-token": secret });
    let text = "";
    for await (const part of isByteStream(body) ? body : []) {
      text += Buffer.from(part).toString();
      if (text.includes("event: synced") && text.includes("event: failed")) break;
    }
    expect(text).toMatch(/^source: 0\nevent: current\ndata: .*"name":"web"/m);
    expect(text).not.toContain('"name":"vault"');
    expect(text).toMatch(/^source: 1\nevent: failed\ndata: \{"status":403,/m);
  });

  test("reports an outage of one source, and continues it without a gap", async () => {
    const { handle, writer } = await startApi();
    const link = { lost: new AbortController() };
    const forwarding: ApiHandler = async (request) => {
      if (link.lost.signal.aborted) return plainText(500, "No cluster leader");
      return handle({
        ...request,
        signal: AbortSignal.any([link.lost.signal, request.signal ?? link.lost.signal]),
      });
    };
    const { reader, next } = await follow(forwarding, "/v1/heddle/watch/kv/");
    await next("synced");
    link.lost.abort();
    expect(await next("failed")).toMatchObject({ status: 0 });
    expect(await next("failed")).toEqual({ status: 500, message: "No cluster leader" });
    await writer.kvPut("missed", Buffer.from("1"));
    link.lost = new AbortController();
    expect(await next("opened")).toEqual({ isResumed: true });
    expect((await reader.until("add")).at(-1)?.data).toMatchObject({ key: "missed" });
  });

  test("starts again when its position belongs to another store", async () => {
    const { handle } = await startApi();
    const { next } = await follow(handle, "/v1/heddle/watch/nodes?since=1@other");
    expect(await next("opened")).toEqual({ isResumed: false });
    expect(await next("current")).toMatchObject({ name: "n1" });
  });

  test("sends a response only when it has changed, with the age of a server that lost its store", async () => {
    let reads = 0;
    const lost = { "x-consul-knownleader": "false", "x-consul-lastcontact": "7000" };
    const { next } = await follow(
      async () => jsonText("[1]", ++reads > 3 ? lost : {}),
      "/v1/heddle/networks",
    );
    expect(await next("value")).toEqual({ body: [1] });
    expect(await next("value")).toEqual({ body: [1], storeLostForMs: 7000 });
  });

  test("refuses other routes, too many sources and too many streams, and frees the place of a closed stream", async () => {
    const handle = withPage(async () => jsonText("[]"), systemClock);
    const source = "/v1/heddle/networks";
    expect(await get(handle, streamOf("/v1/agent/check/fail/web"))).toMatchObject({ status: 400 });
    const many = Array.from({ length: pageLimits.sourcesMax + 1 }, () => source);
    expect(await get(handle, streamOf(...many))).toMatchObject({ status: 400 });

    const leaving = new AbortController();
    const request = { method: "GET", target: streamOf(source), headers: {}, body: new Uint8Array(0) };
    for (let i = 0; i < pageLimits.pagesMax; i++) await handle({ ...request, signal: leaving.signal });
    expect(await handle(request)).toMatchObject({ status: 429 });
    leaving.abort();
    await vi.waitFor(async () =>
      expect(await handle({ ...request, method: "HEAD" })).toMatchObject({ status: 200 }),
    );
  });
});
