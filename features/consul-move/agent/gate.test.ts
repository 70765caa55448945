import { expect, test, vi } from "vitest";
import { type ApiHandler, type ApiRequest, type ApiResponse, plainText } from "../../../api/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { refusedHeader } from "../messages.ts";
import { Gate } from "./gate.ts";

/** A side that answers only when the test says so. */
function side(name: string) {
  const calls: { request: ApiRequest; answer(headers?: Record<string, string>): void }[] = [];
  const handle: ApiHandler = (request) =>
    new Promise<ApiResponse>((resolve, reject) => {
      request.signal?.addEventListener("abort", () => reject(new Error("aborted")));
      calls.push({ request, answer: (headers) => resolve(plainText(200, name, headers)) });
    });
  const called = async (count: number) => {
    await vi.waitFor(() => expect(calls).toHaveLength(count));
    return calls[count - 1] as (typeof calls)[number];
  };
  return { calls, handle, called };
}

function setUp() {
  const clock = new ManualClock();
  const consul = side("consul");
  const heddle = side("heddle");
  const onBehind = vi.fn();
  const gate = new Gate({ clock, consul: consul.handle, onBehind });
  const handle = gate.around(heddle.handle);
  const send = (method: string, target: string) =>
    handle({ method, target, headers: {}, body: new Uint8Array(0) });
  gate.open("consul");
  return { clock, consul, heddle, gate, send, onBehind };
}

test("a held write goes to the side that the decision names", async () => {
  const { consul, heddle, gate, send } = setUp();
  gate.hold(1000);
  const writing = send("PUT", "/v1/kv/a");
  gate.open("heddle");
  (await heddle.called(1)).answer();
  expect(await writing).toMatchObject({ body: "heddle" });
  expect(consul.calls).toEqual([]);
});

test("a hold waits for a running write, which is not repeated", async () => {
  const { consul, heddle, gate, send } = setUp();
  const writing = send("PUT", "/v1/kv/a");
  gate.hold(1000);
  expect(gate.isDrained).toBe(false);
  (await consul.called(1)).answer();
  expect(await writing).toMatchObject({ body: "consul" });
  expect([gate.isDrained, heddle.calls]).toEqual([true, []]);
});

test("a blocking query is answered by the new side at once, even if the previous side has just answered", async () => {
  const { consul, heddle, gate, send } = setUp();
  const reading = send("GET", "/v1/kv/a?recurse&index=3514&wait=5m");
  (await consul.called(1)).answer();
  gate.hold(1000);
  gate.open("heddle");
  const repeated = await heddle.called(1);
  expect(repeated.request.target).toBe("/v1/kv/a?recurse&wait=5m");
  repeated.answer();
  expect(await reading).toMatchObject({ body: "heddle" });
});

test("after a switch only an index of the new side waits as long as its client asks", async () => {
  const { heddle, gate, send, clock } = setUp();
  gate.hold(1000);
  gate.open("heddle");
  const targetFor = async (target: string) => {
    const count = heddle.calls.length;
    const reading = send("GET", target);
    const { request, answer } = await heddle.called(count + 1);
    answer({ "X-Consul-Index": "402" });
    await reading;
    return request.target;
  };
  expect(await targetFor("/v1/kv/a?index=3514&wait=5m")).toBe("/v1/kv/a?index=3514&wait=1s");
  expect(await targetFor("/v1/kv/a?index=402&wait=5m")).toBe("/v1/kv/a?index=402&wait=5m");
  expect(await targetFor("/v1/kv/b?index=402")).toBe("/v1/kv/b?index=402&wait=1s");
  await clock.advance(12 * 60_000);
  expect(await targetFor("/v1/kv/c?index=3514")).toBe("/v1/kv/c?index=3514");
});

test("the end of a redirect closes a watch's connection, and Consul answers its next query at once", async () => {
  const { consul, gate, send } = setUp();
  const reading = send("GET", "/v1/kv/a?index=3514");
  gate.drain();
  (await consul.called(2)).answer({ "X-Consul-Index": "3514" });
  expect((await reading).headers).toMatchObject({ Connection: "close", "X-Consul-Index": "1" });
});

test("without a decision requests fail, and reach neither side", async () => {
  const { consul, heddle, gate, send, clock } = setUp();
  gate.hold(1000);
  const waiting = send("PUT", "/v1/kv/a");
  await clock.advance(1000);
  expect(await waiting).toMatchObject({ status: 500, body: expect.stringMatching(/^No cluster leader/) });
  expect(await send("GET", "/v1/kv/a")).toMatchObject({ status: 500 });
  expect([consul.calls, heddle.calls]).toEqual([[], []]);
});

test("a write that a server refuses for the way back waits, and then goes to Consul", async () => {
  const { consul, heddle, gate, send, onBehind } = setUp();
  gate.open("heddle");
  onBehind.mockImplementation(() => gate.hold(1000));
  const writing = send("PUT", "/v1/kv/a");
  (await heddle.called(1)).answer({ [refusedHeader]: "refused" });
  await vi.waitFor(() => expect(onBehind).toHaveBeenCalled());
  gate.open("consul");
  (await consul.called(1)).answer();
  expect(await writing).toMatchObject({ body: "consul" });
});
