/**
 * Ephemeral machines join three servers, vanish and return with reused names and addresses, beside continuous traffic between two
 * ordinary nodes. Their agents die, and their disks fill up and are restored. Nobody runs a command meanwhile. `PROPERTY_SEED`
 * selects another order of the events.
 */

import { join } from "node:path";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { etcdPorts } from "../../store/index.ts";
import { Random } from "../chaos/simulation/random.ts";
import { AddressWitness } from "../lab/address-witness.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { openProduction } from "../lab/production-fabric.ts";
import { RentedMachines } from "../lab/rented-machines.ts";
import { keepPinging, settleMs, talk } from "../lab/site-traffic.ts";
import { difference } from "../lab/test-cluster.ts";
import { seed } from "../seed.ts";

const leaseMs = 15_000;
/** Eight blocks, of which the ordinary nodes keep two. */
const pools = [
  { cidr: "10.90.0.0/23", blockPrefix: 26 },
  { cidr: "fd90::/119", blockPrefix: 122 },
];
const freeBlocks = 6;
const stepsMax = 200;
const kinds = [
  "agent dies",
  "agent returns too late",
  "arrive",
  "cut off",
  "disk fills",
  "disk has room",
  "leave",
  "restore",
  "return",
  "return too late",
  "vanish",
];

test("machines come and go until the pool has been used twice over", { timeout: 900_000 }, async () => {
  const cluster = await openProduction({
    hosts: { h0: 1, h1: 2, h2: 3 },
    pools,
    agent: () => ["--no-docker"],
  });
  onTestFinished(() => cluster.dispose());
  const [h0, h1] = cluster.hosts as [Host, Host];
  const clients = [await cluster.attach(h0), await cluster.attach(h1)] as const;
  await talk(...clients);
  cluster.fabric.ask(h0, "lease", "--ephemeral", `${leaseMs / 1000}s`);
  const { token } = cluster.fabric.ask(h0, "token", "create", "--ephemeral", "--uses", "1000") as {
    token: string;
  };
  const witness = new AddressWitness(clients[0]);
  onTestFinished(() => witness.close());
  const machines = new RentedMachines(cluster, { token, leaseMs, clients, witness });
  onTestFinished(() => machines.dispose());
  onTestFailed(() => void process.stderr.write(`${cluster.fabric.logs()}\n${machines.history.join("\n")}\n`));
  const state = () => [
    ...storedKeys(h0),
    ...cluster.hosts.flatMap((host) => host.snapshot().map((line) => `${host.name}: ${line}`)),
    ...statusOf(h0),
  ];
  await waitFor("a status without problems", () => statusOf(h0).join() === "h0 ok,h1 ok,h2 ok", settleMs);
  // Rules name the link of the container probes before it exists.
  const isSettled = (kernel: string) => kernel.includes("dev hdprobe") && !kernel.includes("tentative");
  for (const host of [h0, h1])
    await waitFor("the links and their addresses", () => isSettled(host.snapshot().join()), settleMs);
  const before = state();
  const stopPinging = await keepPinging(...clients);

  const random = new Random(seed);
  for (let step = 0; machines.arrivals < 2 * freeBlocks || machines.kinds.length < kinds.length; step++) {
    expect(step).toBeLessThan(stepsMax);
    await random.pick(machines.possibleEvents(random))();
  }
  await machines.endAll();

  const isAsBefore = () => {
    const changes = difference(before, state());
    expect(changes, changes.join("\n")).toEqual([]);
    return true;
  };
  await waitFor("the state of the start", isAsBefore, settleMs);
  expect(await stopPinging()).toEqual([]);
  expect([machines.kinds, [...witness.conflicts]]).toEqual([kinds, []]);
  expect(witness.reused.size).toBeGreaterThan(0);
});

function statusOf(server: Host): string[] {
  const { nodes, problems } = askApi<FabricStatus>(server, "status/fabric");
  return [...nodes.map(({ name, state }) => `${name} ${state}`), ...problems.map(({ summary }) => summary)];
}

/** Three records appear in any fabric, and do not multiply: the order of free blocks, the running time, and the last call for blocks. */
function storedKeys(server: Host): string[] {
  const file = (name: string) => join(server.dataDir, "etcd", name);
  const tls = ["--cacert", file("ca.pem"), "--cert", file("member.pem"), "--key", file("member.key")];
  const endpoint = `https://${server.address}:${etcdPorts.client}`;
  const keys = server.run(["etcdctl", "--endpoints", endpoint, ...tls, "get", "", "--prefix", "--keys-only"]);
  return keys
    .split("\n")
    .filter(
      (key) =>
        key.includes("data/") &&
        !/data\/(ipam\/vacated\/|running-time$|questions\/asked\/empty-blocks$)/.test(key),
    )
    .map((key) => `store: ${key}`);
}
