/** Routes while a fabric changes from the previous release, node by node. */
import { afterAll, expect, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { current, MixedFabric } from "../lab/mixed-fabric.ts";
import { previous, programOf } from "../lab/releases.ts";
import { gatewayOf, routesRow, Sessions } from "../lab/routed-site.ts";
import { startAgent } from "../lab/start.ts";

const fabric = new MixedFabric(previous);
afterAll(() => fabric.dispose());

test("connections outlast the upgrade of clients and gateways, and a new client fails over to an old gateway", {
  timeout: 240_000,
}, async () => {
  const { lab } = fabric;
  const client = fabric.host("h1");
  const first = fabric.host("h2");
  const spare = lab.addHost("spare", 1);
  const server = lab.addHost("partner", 4);
  const sessions = await Sessions.serve(server);
  await fabric.startServers();
  for (const name of fabric.agents) await fabric.start(name);
  const { token } = JSON.parse(fabric.heddle("s1", "token", "create", "--json")) as { token: string };
  const spec = { servers: [fabric.host("s1")], token, options: ["--no-docker"] };
  const spareAgent = await startAgent(spare, { ...spec, program: programOf(previous) });
  fabric.heddle("s1", "network", "create", "shop", "--pool", "10.90.0.0/16", "--backend", "vxlan");
  await waitFor("the route", () =>
    fabric.heddle("s1", "route", "add", "10.77.4.0/24", "--via", "h2", "spare", "--network", "shop"),
  );
  const remote = (await fabric.attach("h1", "shop")).container;
  const local = (await fabric.attach("h2", "shop")).container;
  const open = [await sessions.open(remote, server.address), await sessions.open(local, server.address)];
  const answers = () => Promise.all(open.map(({ ask }) => ask()));
  const upgrade = async (name: "s1" | "h1" | "h2") => {
    await fabric.install(name, current);
    await waitFor("the routes", () => [client, first].every((host) => routesRow(host)?.state === "ok"));
    expect(await answers()).toEqual([first.address, first.address]);
  };
  for (const name of ["s1", "h2", "h1"] as const) await upgrade(name);
  expect([client, first].map(gatewayOf)).toEqual(["h2", "h2"]);

  lab.cable(first, false);
  await open[0]?.clientReset();
  const second = await sessions.open(remote, server.address);
  expect(second.source).toBe(spare.address);
  lab.cable(first, true);
  await open[0]?.serverReset();
  await spareAgent.killHard();
  await startAgent(spare, spec);
  await waitFor("the spare's routes", () => routesRow(spare)?.state === "ok");
  await fabric.install("h2", previous);
  expect(await second.ask()).toBe(spare.address);
  expect(await open[1]?.ask()).toBe(first.address);
});
