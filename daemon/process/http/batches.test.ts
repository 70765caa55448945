/** Short requests through an agent, which share one call of real gRPC. */
import { buffer } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { batchedBytesMax } from "../../../control/http-batch.ts";
import { TestFabric } from "../../../test/control/fabric.ts";
import { collectDefects } from "../../../test/fakes/defects.ts";
import { until } from "../../../test/fixtures/api.ts";
import { forwardTo, serveForwarded } from "./forwarding.ts";

/** The server returns the body of a request, or `/repeat/N` bytes in a stream. It holds `/wait` until it is cancelled. */
async function connected(serverLimits = {}, limits = {}) {
  const fabric = new TestFabric();
  onTestFinished(() => fabric.close());
  const waiting = new Set<object>();
  const http = serveForwarded(async (request) => {
    const { target, headers, body } = request;
    if (target === "/fail") throw new TypeError("secret");
    if (target === "/wait") {
      waiting.add(request);
      await new Promise((resolve) => request.signal?.addEventListener("abort", resolve));
      waiting.delete(request);
    }
    const [, bytes] = /^\/repeat\/(\d+)/.exec(target) ?? [];
    const answered = {
      "X-Consul-Index": "7",
      "Set-Cookie": "no",
      "X-Heddle-Seen": Object.keys(headers).join(),
    };
    return { status: 201, headers: answered, body: bytes ? repeated(Number(bytes)) : body };
  });
  const server = await fabric.server({ http, limits: serverLimits });
  const { client } = fabric.agent([server.address], { limits });
  await until(() => client.state.connected);
  const ownCalls = vi.spyOn(client.http, "whole");
  const send = (target: string, text = "", more = {}) =>
    forwardTo(client)({ method: "PUT", target, headers: {}, body: Buffer.from(text), ...more });
  const echo = async (text: string) => Buffer.from((await send("/", text)).body as Uint8Array).toString();
  return { server, client, waiting, ownCalls, send, echo };
}

async function* repeated(bytes: number) {
  yield Buffer.alloc(bytes, "x");
}

test("each request gets its own answer, however long, while another one waits", async () => {
  const { waiting, ownCalls, send, echo } = await connected();
  send("/wait").catch(() => undefined);
  await until(() => waiting.size === 1);
  const texts = Array.from({ length: 500 }, (_, at) => `größe ${at}`);
  expect(await Promise.all(texts.map(echo))).toEqual(texts);
  expect(ownCalls).not.toHaveBeenCalled();
  // Together these exceed every window, so both sides must stop and continue.
  const long = Array.from({ length: 300 }, (_, at) => String(at % 10).repeat(batchedBytesMax - 1 + (at % 3)));
  expect((await Promise.all(long.map(echo))).every((text, at) => text === long[at])).toBe(true);
});

test("requests with long heads do not overflow a message together", async () => {
  const { send } = await connected();
  const responses = await Promise.all(Array.from({ length: 64 }, () => send(`/${"ä".repeat(70_000)}`)));
  expect(new Set(responses.map(({ status }) => status))).toEqual(new Set([201]));
});

test("only the listed headers pass, and those of the answer keep their case", async () => {
  const { send } = await connected();
  const { status, headers } = await send("/", "", { headers: { "x-consul-token": "t", cookie: "no" } });
  expect([status, headers]).toEqual([201, { "X-Consul-Index": "7", "X-Heddle-Seen": "x-consul-token" }]);
});

test("a long answer is collected by a call of its own, whole or as a stream", async () => {
  const { send } = await connected({ callsPerAgentMax: 1 });
  const whole = await send("/repeat/3000000");
  expect([whole.headers["X-Consul-Index"], (whole.body as Uint8Array).length]).toEqual(["7", 3_000_000]);
  const streamed = await send("/repeat/9000000", "", { wantsStream: true });
  expect((await buffer(streamed.body as AsyncIterable<Uint8Array>)).length).toBe(9_000_000);
});

test("a request counts at the server until its client leaves or its time is over", async () => {
  const { waiting, send, echo } = await connected({ callsPerAgentMax: 1 });
  const client = new AbortController();
  const waited = send("/wait", "", { signal: client.signal });
  await expect(echo("a")).rejects.toMatchObject({ code: "CONTROL_LIMIT" });
  client.abort(new Error("left"));
  await expect(waited).rejects.toThrow("left");
  await until(() => waiting.size === 0);
  expect(await echo("b")).toBe("b");

  const impatient = await connected({}, { httpTimeoutMs: 1 });
  await expect(impatient.send("/wait")).rejects.toMatchObject({ code: "CONTROL_TIMEOUT" });
  await until(() => impatient.waiting.size === 0);
});

test("the end of the connection ends the requests at both sides, and the next one serves again", async () => {
  const { client, waiting, send, echo } = await connected();
  const sent = [
    send("/wait", "", { method: "GET" }),
    send("/wait"),
    send("/wait", "x".repeat(batchedBytesMax)),
  ];
  await until(() => waiting.size === 3);
  client.rejoin();
  const failed = (text: RegExp) => ({ code: "CONTROL_UNAVAILABLE", message: expect.stringMatching(text) });
  const write = failed(/^forward PUT .wait: .*may have been applied/);
  const failures = await Promise.all(sent.map((each) => each.catch((error) => error)));
  expect(failures).toMatchObject([failed(/^forward GET .wait: .*try again$/), write, write]);
  await until(() => waiting.size === 0 && client.state.connected);
  expect(await echo("a")).toBe("a");
});

test("an unexpected failure ends only its own request, and only the server learns its cause", async () => {
  const defects = collectDefects();
  const { server, send, echo } = await connected();
  const [failure, other] = await Promise.all([send("/fail").catch((error) => error), echo("a")]);
  expect([failure.code, other]).toEqual(["CONTROL_INTERNAL", "a"]);
  expect(JSON.stringify(failure)).not.toContain("secret");
  expect(server.events).toContainEqual(expect.objectContaining({ error: new TypeError("secret") }));
  expect(defects).toHaveLength(1);
});
