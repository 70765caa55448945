import { buffer } from "node:stream/consumers";
import { describe, expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { type ApiRequest, type ApiResponse, type ByteStream, jsonText } from "../http/request.ts";
import { forwardingLists } from "./forwarded-lists.ts";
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
  const handle = forwardingLists(forward, clock, () => agent.token);
  const get = (target = poll, more: Partial<ApiRequest> = {}) =>
    handle({ method: "GET", target, headers: {}, body: new Uint8Array(0), ...more });
  return { clock, agent, sent, get };
}

describe("forwardingLists()", () => {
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
    ["reads of one key", "/v1/kv/lock?index=7", {}],
  ])("keeps %s apart", (_name, target, other) => {
    const { get, sent } = start();
    void get(target);
    void get(target, other);
    expect(sent).toHaveLength(2);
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
