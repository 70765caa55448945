/** Long lists through an agent, over real gRPC. */
import { describe, expect, onTestFinished, test } from "vitest";
import { ApiClient, createApi } from "../../../api/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { TestFabric } from "../../../test/control/fabric.ts";
import { agentSelf, listen, startApi, until } from "../../../test/fixtures/api.ts";
import { forwardTo, serveForwarded } from "./forwarding.ts";

async function withKeys(count: number) {
  const { handle, writer, registry } = await startApi();
  for (let at = 0; at < count; at++) await writer.kvPut(`k/${at}`, Buffer.alloc(200_000, at));
  const fabric = new TestFabric();
  onTestFinished(() => fabric.close());
  const { address } = await fabric.server({
    http: serveForwarded(handle),
  });
  const { client } = fabric.agent([address]);
  await until(() => client.state.connected);
  return { writer, registry, forward: forwardTo(client) };
}

describe("a long list through an agent", () => {
  test("reaches all waiting clients by one request, although larger than any message", async () => {
    const { writer, registry, forward } = await withKeys(40);
    const self = { ...agentSelf, node: "n2" };
    const agent = createApi({ self, clock: systemClock, forward });
    let arrived = 0;
    const http = await listen((request) => {
      arrived++;
      return agent(request);
    });
    onTestFinished(() => http.close());
    const client = new ApiClient({ kind: "tcp", host: "127.0.0.1", port: http.port });
    const polls = [1, 2, 3].map(() => client.json("GET", `/v1/kv/k/?recurse&index=${registry.index}`));
    await until(() => arrived === 3 && registry.status().waiters > 0);
    expect(registry.status().waiters).toBe(1);
    await writer.kvPut("k/new", Buffer.from("1"));
    for (const list of await Promise.all(polls)) expect(list).toHaveLength(41);
  });

  test("arrives whole if the agent asks for no stream", async () => {
    const { forward } = await withKeys(8);
    const { body } = await forward({
      method: "GET",
      target: "/v1/kv/k/?recurse",
      headers: {},
      body: Buffer.alloc(0),
    });
    expect(JSON.parse(Buffer.from(body as Uint8Array).toString())).toHaveLength(8);
  });
});
