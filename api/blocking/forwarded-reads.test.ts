import { buffer } from "node:stream/consumers";
import { describe, expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { kvEntryJson } from "../consul/json/kv-json.ts";
import { type ApiRequest, type ApiResponse, type ByteStream, jsonText } from "../http/request.ts";
import { forwardingReads } from "./forwarded-reads.ts";
import { fanoutLimits } from "./limits.ts";

const poll = "/v1/health/service/web?index=7&wait=16s";

function start() {
  const clock = new ManualClock();
  const agent = { token: "" };
  const sent: (PromiseWithResolvers<ApiResponse> & { readonly request: ApiRequest })[] = [];
  const forward = (request: ApiRequest) => {
    const answer = Promise.withResolvers<ApiResponse>();
    sent.push({ ...answer, request });
    return answer.promise;
  };
  const handle = forwardingReads(forward, clock, () => agent.token);
  const get = (target = poll, more: Partial<ApiRequest> = {}) =>
    handle({ method: "GET", target, headers: {}, body: new Uint8Array(0), ...more });
  return { clock, agent, sent, get };
}

describe("forwardingReads()", () => {
  test("sends equal blocking queries once, and again after their answer", async () => {
    const { get, sent } = start();
    const polls = [get(), get(), get()];
    sent[0]?.resolve(jsonText("[]"));
    expect((await Promise.all(polls)).map(({ body }) => body)).toEqual(["[]", "[]", "[]"]);
    void get();
    expect(sent).toHaveLength(2);
  });

  test.each<[string, string, Partial<ApiRequest>]>([
    ["tokens", poll, { headers: { "x-consul-token": "other" } }],
    ["bearer tokens", poll, { headers: { authorization: "Bearer other" } }],
    ["locations", `${poll}&near=_ip`, { remote: "192.0.2.9" }],
    ["consistent reads", `${poll}&consistent`, {}],
    ["reads without an index", "/v1/health/service/web", {}],
    ["consistent reads of one key", "/v1/kv/a?index=7&consistent", {}],
    ["reads of anything else", "/v1/acl/tokens?index=7", {}],
  ])("keeps %s apart", (_name, target, other) => {
    const { get, sent } = start();
    void get(target);
    void get(target, other);
    expect(sent).toHaveLength(2);
  });

  test("reads a key again for clients that have joined, so that none gets an answer older than its request", async () => {
    const { get, sent } = start();
    const target = "/v1/kv/a&index=1?index=7&raw";
    const polls = Array.from({ length: 300 }, () => get(target));
    sent[0]?.resolve(jsonText("old"));
    await expect.poll(() => sent[1]?.request.target).toBe("/v1/kv/a&index=1?raw");
    const later = get(target);
    sent[1]?.resolve(jsonText("new"));
    expect(new Set((await Promise.all(polls)).map(({ body }) => body))).toEqual(new Set(["new"]));
    sent[2]?.resolve(jsonText("alone"));
    expect([(await later).body, sent.length]).toEqual(["alone", 3]);
  });

  test.each([
    [0, false, 1],
    [3, false, 2],
    [3, true, 2],
  ])(
    "after an answer with the LockIndex %i (pretty: %s), two queries take %i requests",
    async (lockIndex, pretty, count) => {
      const { get, sent } = start();
      const entry = {
        key: "a",
        value: new Uint8Array(0),
        flags: 0n,
        lockIndex,
        createIndex: 1,
        modifyIndex: 8,
      };
      const first = get("/v1/kv/a?index=7");
      sent[0]?.resolve({ ...jsonText(""), body: Buffer.from(`[${kvEntryJson(entry, pretty)}]`) });
      await first;
      for (const _ of [1, 2]) void get("/v1/kv/a?index=8");
      expect(sent).toHaveLength(1 + count);
    },
  );

  test("merges the queries for a former lock again when an answer has shown a plain key", async () => {
    const { get, sent } = start();
    for (const lockIndex of [1, 0]) {
      const read = get("/v1/kv/a?index=7");
      sent.at(-1)?.resolve(jsonText(`[{"LockIndex":${lockIndex}}]`));
      await read;
    }
    for (const _ of [1, 2]) void get("/v1/kv/a?index=8");
    expect(sent).toHaveLength(3);
  });

  test("starts a new request after a sixteenth of the wait, and when the agent's token changes", async () => {
    const { get, sent, clock, agent } = start();
    void get();
    await clock.advance(1001);
    void get();
    agent.token = "new";
    void get();
    expect(sent).toHaveLength(3);
  });

  test("cancels the request when its last client leaves", async () => {
    const { get, sent } = start();
    const clients = [new AbortController(), new AbortController()];
    const polls = clients.map(({ signal }) => get(poll, { signal }));
    for (const [at, client] of clients.entries()) {
      client.abort(new Error("left"));
      await expect(polls[at]).rejects.toThrow("left");
      expect(sent[0]?.request.signal?.aborted).toBe(at === 1);
    }
    void get();
    expect(sent).toHaveLength(2);
  });

  test("fails all clients when the request fails", async () => {
    const { get, sent } = start();
    const polls = Promise.allSettled([get(), get()]);
    sent[0]?.reject("lost");
    expect(await polls).toMatchObject([{ reason: "lost" }, { reason: "lost" }]);
  });

  test("lets a client read ahead of another, and fails both if the body breaks off", async () => {
    async function* broken(): ByteStream {
      for (const fill of "abc") yield Buffer.alloc(fanoutLimits.partBytes, fill);
      throw new Error("lost");
    }
    const { get, sent } = start();
    const polls = [get(), get()];
    sent[0]?.resolve(jsonText(broken()));
    for (const { body } of await Promise.all(polls))
      await expect(buffer(body as ByteStream)).rejects.toThrow("lost");
  });
});
