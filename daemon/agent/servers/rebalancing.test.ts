/** Agents and two servers over real gRPC. The test sends the directories, by the servers' own rule. */
import { expect, onTestFinished, test } from "vitest";
import { withOwnChannel } from "../../../control/index.ts";
import { TestFabric } from "../../../test/control/fabric.ts";
import { until } from "../../../test/fixtures/api.ts";
import { isCrowded } from "../../server/reports/server-directory.ts";
import { KnownServers } from "../connection/known-servers.ts";
import { leaveCrowdedServer } from "./rebalancing.ts";

const reach = (address: string) => withOwnChannel(address, undefined, async () => undefined);

/** Starts agents that are all connected to the first server. Its HTTP requests end with `respond`. */
async function crowd(size: number) {
  const fabric = new TestFabric();
  onTestFinished(() => fabric.close());
  const { promise, resolve: respond } = Promise.withResolvers<void>();
  const http = () => promise.then(() => ({ status: 200, headers: {}, body: new Uint8Array() }));
  const first = await fabric.server({ http });
  const second = await fabric.server();
  const agents = Array.from({ length: size }, () => {
    const known = new KnownServers({ configured: [first.address], fabric: () => "", random: Math.random });
    const limits = { silenceMinMs: 600_000, hedgeMs: 600_000 };
    return { known, client: fabric.agent([], { servers: known, limits }).client };
  });
  await until(() => agents.every(({ client }) => client.state.connected));
  const at = (address: string) => agents.filter(({ client }) => client.state.address === address).length;
  const turn = async ({ client, known }: (typeof agents)[number]) => {
    const servers = [first, second].map(({ address }) => ({
      address,
      isMissing: false,
      isCrowded: isCrowded(at(address), size, 2),
    }));
    const before = client.state;
    known.learn(before.address, { self: before.address, servers });
    known.verified(second.address);
    await leaveCrowdedServer({ client, known, reach });
    // The client handles the end of its session in a later microtask.
    await new Promise(setImmediate);
    await until(() => client.state.connected);
    return client.state.welcome !== before.welcome;
  };
  return { agents, first, second, at, turn, respond };
}

test("only the surplus of a crowded server moves, and it moves once", async () => {
  const { agents, first, second, at, turn } = await crowd(40);
  let moves = 0;
  for (const agent of [...agents, ...agents]) moves += Number(await turn(agent));
  expect([moves, at(first.address), at(second.address)]).toEqual([5, 35, 5]);
});

test("an agent moves during a read, but not during a write, and not to a server that does not answer", async () => {
  const { agents, second, turn, respond } = await crowd(40);
  const send = (at: number, method: string) =>
    agents[at]?.client.http
      .whole({ method, target: "/", headers: {}, body: new Uint8Array() })
      .catch(() => undefined);
  const write = send(0, "PUT");
  void send(1, "GET");
  const moves = (at: number) => turn(agents[at] as (typeof agents)[number]);
  expect([await moves(0), await moves(1)]).toEqual([false, true]);
  respond();
  expect(await write).toMatchObject({ status: 200 });
  expect(await moves(0)).toBe(true);
  await second.close();
  expect(await moves(2)).toBe(false);
});
