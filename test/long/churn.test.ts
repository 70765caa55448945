/**
 * Ephemeral machines join, vanish and return with reused names and addresses, beside continuous traffic between two
 * ordinary nodes. Nobody runs a command meanwhile. `PROPERTY_SEED` selects another order of the events.
 */
import { copyFileSync, mkdtempSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { Random } from "../chaos/simulation/random.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { RentedMachines } from "../lab/rented-machines.ts";
import { keepPinging, settleMs, talk } from "../lab/site-traffic.ts";
import { difference, TestCluster } from "../lab/test-cluster.ts";

const leaseMs = 15_000;
/** Eight blocks, of which the ordinary nodes keep two. */
const pools = [
  { cidr: "10.90.0.0/23", blockPrefix: 26 },
  { cidr: "fd90::/119", blockPrefix: 122 },
];
const freeBlocks = 6;
const stepsMax = 200;

test("machines come and go until the pool has been used three times over", { timeout: 900_000 }, async () => {
  const cluster = await TestCluster.open({ hosts: { h0: 1, h1: 2 }, pools, agent: () => ["--no-docker"] });
  onTestFinished(() => cluster.dispose());
  const [h0, h1] = cluster.hosts as [Host, Host];
  const clients = [await cluster.attach(h0), await cluster.attach(h1)] as const;
  await talk(...clients);
  cluster.fabric.ask(h0, "lease", "--ephemeral", `${leaseMs / 1000}s`);
  const { token } = cluster.fabric.ask(h0, "token", "create", "--ephemeral", "--uses", "1000") as {
    token: string;
  };
  const machines = new RentedMachines(cluster, { token, leaseMs, clients });
  onTestFailed(() => void process.stderr.write(`${cluster.fabric.logs()}\n${machines.history.join("\n")}\n`));
  const state = () => [
    ...storedKeys(cluster, h0),
    ...cluster.hosts.flatMap((host) => host.snapshot().map((line) => `${host.name}: ${line}`)),
    ...statusOf(h0),
  ];
  await waitFor("a status without problems", () => statusOf(h0).join() === "h0 ok,h1 ok", settleMs);
  // Rules name the link of the container probes before it exists.
  const isSettled = (kernel: string) => kernel.includes("dev hdprobe") && !kernel.includes("tentative");
  for (const host of cluster.hosts)
    await waitFor("the links and their addresses", () => isSettled(host.snapshot().join()), settleMs);
  const before = state();
  const stopPinging = await keepPinging(...clients);

  const random = new Random(Number(process.env["PROPERTY_SEED"] ?? 1));
  for (let step = 0; machines.arrivals < 3 * freeBlocks; step++) {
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
  const kinds = new Set(machines.history.map((line) => line.split(":")[0]));
  expect([...kinds].sort()).toEqual(["arrive", "cut off", "leave", "return", "return too late", "vanish"]);
});

function statusOf(server: Host): string[] {
  const { nodes, problems } = askApi<FabricStatus>(server, "status/fabric");
  return [...nodes.map(({ name, state }) => `${name} ${state}`), ...problems.map(({ summary }) => summary)];
}

/**
 * Reads a copy, because the server locks its file. Two records appear in any fabric, and do not multiply: the order of a
 * network's free blocks, and the running time.
 */
function storedKeys({ lab }: TestCluster, server: Host): string[] {
  const copy = join(mkdtempSync(join(lab.directory, "store-")), "store.sqlite");
  for (const suffix of ["", "-wal"])
    copyFileSync(join(server.dataDir, `store.sqlite${suffix}`), copy + suffix);
  const store = new DatabaseSync(copy);
  const rows = store
    .prepare("SELECT key FROM items WHERE key NOT LIKE 'ipam/vacated/%' AND key != 'running-time'")
    .all();
  store.close();
  return rows.map(({ key }) => `store: ${key}`);
}
