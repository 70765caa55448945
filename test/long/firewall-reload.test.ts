/** A reload of the host's firewall removes Heddle's tables. The repair ends the refused flows of the gap, and no others. */
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Flows } from "../../api/index.ts";
import { gapLimits } from "../../features/conntrack/kernel/gap-closer.ts";
import { allApplied } from "../lab/barrier.ts";
import { type Background, waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { addressesOf, TestCluster } from "../lab/test-cluster.ts";

const program = [process.execPath, join(import.meta.dirname, "../lab/held-flows.ts")];
/** Without a rule that needs it, Linux stops tracking until the repair. */
const untracked = "flush ruleset";
const tracked =
  "flush ruleset; add table inet filter; add chain inet filter input { type filter hook input priority 0; }; add rule inet filter input ct state invalid drop";

interface Workload {
  readonly container: Container;
  readonly addresses: readonly string[];
}

function received({ stdout }: Background): readonly number[] {
  return Object.values(JSON.parse(stdout.split("\n").at(-2) ?? '{"none":0}'));
}

async function advances(client: Background): Promise<void> {
  const before = received(client);
  await waitFor(`data on all flows of ${client.command}`, () =>
    received(client).every((bytes, index) => bytes > (before[index] ?? 0)),
  );
}

/** Outlasts the time for which ended UDP flows are refused in both directions. */
async function fallSilent(clients: readonly Background[]): Promise<void> {
  let last = { counts: "", atMs: 0 };
  await waitFor("the refused flows to end", () => {
    const counts = clients.map(received).join(" ");
    if (counts !== last.counts) last = { counts, atMs: performance.now() };
    return performance.now() - last.atMs > gapLimits.endedUdpMs + 1000;
  }).catch((cause: unknown) => {
    throw new Error(clients.map(({ stdout }) => stdout.slice(-150)).join("\n"), { cause });
  });
}

let cluster: TestCluster;
let h1: Host;
let fastPath = "--fast-path";
let [db, open, web, guest, stranger]: [Workload, Workload, Workload, Workload, Workload] = [] as never;

async function attach(name: string, network = "demo"): Promise<Workload> {
  const container = cluster.container(h1);
  const { list } = cluster.cni(h1);
  const conf = { ...list, name: network, plugins: [{ ...list.plugins[0], type: "heddle", network }] };
  const args = `K8S_POD_NAME=${name};app=${name}`;
  const result = await cluster.cniWith(h1, conf).add({ ...container.attachment, args });
  return { container, addresses: addressesOf(result) };
}

async function hold(from: Workload, to: Workload, family = 0): Promise<Background> {
  const client = from.container.start([...program, "hold", to.addresses[family] ?? ""]);
  await advances(client);
  return client;
}

/** Opens allowed and refused flows while the rules are missing, and then lets the agent repair them. */
async function reload(script: string, repair: () => unknown, older: Background): Promise<void> {
  h1.run(["nft", script]);
  const [allowed, ...refused] = await Promise.all([
    hold(web, db),
    hold(guest, db),
    hold(guest, db, 1),
    hold(stranger, open),
  ]);
  await repair();
  await allApplied(h1);
  await fallSilent(refused);
  for (const client of [older, allowed]) await advances(client);
  for (const client of [older, allowed, ...refused]) await client.killHard();
}

async function reloadBesideAgent(script: string): Promise<void> {
  const older = await hold(web, db);
  const agent = cluster.fabric.agent(h1);
  agent.kill("SIGSTOP");
  await reload(script, () => agent.kill("SIGCONT"), older).finally(() => agent.kill("SIGCONT"));
}

async function restartAgent(): Promise<void> {
  await cluster.fabric.agent(h1).stop();
  await cluster.startAgent(h1);
  await allApplied(h1);
}

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1 }, agent: () => ["--no-docker", fastPath] });
  h1 = cluster.host("h1");
  cluster.fabric.ask(h1, "network", "create", "apart", "--pool", "10.91.0.0/16", "--policy", "isolated");
  db = await attach("db");
  open = await attach("open");
  web = await attach("web");
  guest = await attach("guest");
  stranger = await attach("stranger", "apart");
  const servers = [db, open].map(({ container }) => container.start([...program, "serve"]));
  await waitFor("the servers", () => servers.every(({ stdout }) => stdout !== ""));
});
afterAll(() => cluster?.dispose());

test("a new policy and a restart of the agent end no open flow", async () => {
  const earlier = await hold(guest, db);
  cluster.fabric.applyPolicy("db", {
    podSelector: { matchLabels: { app: "db" } },
    ingress: [{ from: [{ podSelector: { matchLabels: { app: "web" } } }] }],
  });
  await allApplied(h1);
  await restartAgent();
  await advances(earlier);
  await earlier.killHard();
});

test("the repair ends refused flows that conntrack has tracked, and `heddle flows` says so", async () => {
  await reloadBesideAgent(tracked);
  const { flows } = cluster.fabric.ask(h1, "flows", "--from", "guest") as Flows;
  expect(flows.filter(({ verdict }) => verdict === "allowed")).toEqual([]);
  expect(flows).toContainEqual(
    expect.objectContaining({ rule: "ended", reason: expect.stringContaining("rules were missing") }),
  );
});

test("a starting agent ends them too, also if conntrack did not see them begin", async () => {
  const older = await hold(web, db);
  await cluster.fabric.agent(h1).killHard();
  await reload(untracked, () => cluster.startAgent(h1), older);
});

test("an agent without the fast path ends them too", async () => {
  fastPath = "--no-fast-path";
  await restartAgent();
  await reloadBesideAgent(untracked);
});

test("a purge removes the table of ended flows", () => {
  expect(h1.run(["nft", "list", "tables"])).toContain("heddle_ended");
  h1.run(h1.heddle("down", "--purge", "--yes", "--data-dir", h1.dataDir));
  expect(h1.run(["nft", "list", "tables"])).toBe("");
});
