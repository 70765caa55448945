import { expect, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { agentSelf, startApi } from "../../test/fixtures/api.ts";
import { createApi } from "../create-api.ts";
import type { ApiHandler } from "../http/request.ts";

const self = { ...agentSelf, node: "a" };
const nodeId = "11111111-2222-4333-8444-555555555555";

function send(handle: ApiHandler, method: string, target: string, content = "") {
  return handle({ method, target, headers: {}, body: Buffer.from(content) });
}

/** An agent at a server that started late; `move` connects it to one that has run from the start. */
async function agentAtRestartedServer() {
  const store = new MemoryStore();
  const older = await startApi({ store, shared: true });
  await older.writer.kvPut("k", Buffer.from("1"));
  await older.writer.kvPut("other", Buffer.from("1"));
  let server = await startApi({ store, shared: true });
  let floor = server.registry.index;
  const agent = createApi({
    self,
    clock: systemClock,
    indexFloor: () => floor,
    forward: (request) => server.handle(request),
  });
  const move = async () => {
    server = older;
    await server.registry.barrier();
    floor = server.registry.index;
  };
  const indexOf = async (target: string) =>
    Number((await send(agent, "GET", target)).headers["X-Consul-Index"]);
  return { older, move, indexOf };
}

test.each(["/v1/catalog/services", "/v1/kv/k?recurse", "/v1/kv/absent", "/v1/session/list?stale"])(
  "the index of %s does not go back when the agent moves to an older server",
  async (target) => {
    const { older, move, indexOf } = await agentAtRestartedServer();
    const before = await indexOf(target);
    expect(Number((await send(older.handle, "GET", target)).headers["X-Consul-Index"])).toBeLessThan(before);
    await move();
    expect(await indexOf(target)).toBeGreaterThanOrEqual(before);
  },
);

test("a client that waits with a raised index sees the next change", async () => {
  const { older, move, indexOf } = await agentAtRestartedServer();
  await move();
  const waited = indexOf(`/v1/kv/k?recurse&index=${await indexOf("/v1/kv/k?recurse")}`);
  const { revision } = await older.writer.kvPut("k", Buffer.from("2"));
  expect(await waited).toBe(revision);
});

test("a key keeps its ModifyIndex, and events keep their own index", async () => {
  const { older, indexOf } = await agentAtRestartedServer();
  expect(await indexOf("/v1/kv/k")).toBe(older.registry.kv("k")?.modifyIndex);
  expect(await indexOf("/v1/event/list")).toBe(1);
});

test("the index of a node that is read by its id does not go back when the node is deleted", async () => {
  const { handle } = await startApi();
  const indexNow = async () =>
    Number((await send(handle, "GET", `/v1/catalog/node/${nodeId}`)).headers["X-Consul-Index"]);
  await send(
    handle,
    "PUT",
    "/v1/catalog/register",
    JSON.stringify({ Node: "db", ID: nodeId, Address: "192.0.2.1" }),
  );
  const before = await indexNow();
  await send(handle, "PUT", "/v1/catalog/deregister", '{"Node":"db"}');
  expect(await indexNow()).toBeGreaterThan(before);
});
