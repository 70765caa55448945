/**
 * Changes of policies pass through no third state. `web` on h2 is allowed to reach `db` on h1 by every version, and
 * `guest` on h2 by none. Both nodes need members from the other. The tests build on each other.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, onTestFailed, test } from "vitest";
import { policyChangeLimits } from "../../features/policy/agent/limits.ts";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { JudgedTraffic, type Party } from "../lab/judged-traffic.ts";
import { apiCommand } from "../lab/local-api.ts";
import { ipv4Of, TestCluster } from "../lab/test-cluster.ts";

const pools = ["10.90.0.0/16"];
/** More than one transaction of the store holds. */
const teams = 70;
let cluster: TestCluster;
let h1: Host;
let h2: Host;
let traffic: JudgedTraffic;
let version = 0;

async function attach(host: Host, app: string): Promise<Party> {
  const container = cluster.container(host);
  return {
    container,
    ip: ipv4Of(await cluster.cni(host).add({ ...container.attachment, args: `app=${app}` })),
  };
}

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 1 }, pools, agent: () => ["--no-docker"] });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  traffic = new JudgedTraffic(await attach(h1, "db"), await attach(h2, "web"), await attach(h2, "guest"));
  await traffic.start();
}, 180_000);
beforeEach(() => onTestFailed(() => void process.stderr.write(cluster.fabric.logs().slice(-8000))));
afterAll(() => cluster?.dispose());

const apps = (...values: readonly string[]) => ({
  matchExpressions: [{ key: "app", operator: "In", values }],
});

function policy(name: string, spec: object) {
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name, namespace: "demo" },
    spec,
  };
}

/** A rule that shows in the kernel which version is in force. */
const markOf = (number: number) => ({ ports: [{ port: 20_000 + number }] });

/**
 * Returns the next version, whose selectors are all new. The policies that close come first, those that allow last, and
 * from one version to the next they swap their names. So every part of a change, taken alone, is wrong.
 */
function next({ fillers = 0, suffix = "", peer = {} } = {}): readonly object[] {
  version++;
  const [closes, allows] = version % 2 === 0 ? ["a", "z"] : ["z", "a"];
  const selecting = (app: string) => [{ ...peer, podSelector: apps(app, `v${version}`) }];
  const policies = [
    policy(`${closes}-db${suffix}`, { podSelector: apps("db"), ingress: [markOf(version)] }),
    policy(`${closes}-web${suffix}`, {
      podSelector: apps("web"),
      policyTypes: ["Egress"],
      egress: [markOf(version)],
    }),
    ...Array.from({ length: fillers }, (_, i) =>
      policy(`team-${i}`, { podSelector: apps(`team${i}`), ingress: [markOf(version)] }),
    ),
    policy(`${allows}-db${suffix}`, { podSelector: apps("db"), ingress: [{ from: selecting("web") }] }),
    policy(`${allows}-web${suffix}`, {
      podSelector: apps("web"),
      policyTypes: ["Egress"],
      egress: [{ to: selecting("db") }],
    }),
  ];
  return policies;
}

async function heddle(...args: readonly string[]): Promise<void> {
  expect(await h1.runAsync(h1.heddle(...args))).toMatchObject({ status: 0 });
}

function fileOf(content: object): string {
  const path = join(h1.dataDir, `version-${version}.json`);
  writeFileSync(path, JSON.stringify(content));
  return path;
}

const policyApply = (items: readonly object[]) =>
  heddle("policy", "apply", fileOf({ apiVersion: "v1", kind: "List", items }));
const apply = (policies: readonly object[], more = {}) =>
  heddle("apply", "--adopt", "--yes", fileOf({ set: "shop", policies, ...more }));
const post = async (host: Host, policies: readonly object[]) =>
  expect(await host.runAsync(apiCommand(host, "policies", { body: policies }))).toMatchObject({ status: 0 });
const rulesOf = (host: Host) => host.run(["nft", "list", "ruleset"]);
const row = (host: Host) => cluster.fabric.component(host, "policies");

async function inForce(): Promise<void> {
  await allApplied(h1);
  for (const host of [h1, h2]) expect(rulesOf(host), host.name).toContain(`dport ${20_000 + version} `);
}

/** Polls, because the barrier covers neither a node that is down nor the restoration of a set. */
async function comesIntoForce(number = version, hosts = [h1, h2]): Promise<void> {
  for (const host of hosts)
    await waitFor(
      `version ${number} on ${host.name}`,
      () => rulesOf(host).includes(`dport ${20_000 + number} `),
      60_000,
    );
}

test("apply creates policies", () =>
  traffic.during(() => apply(next({ fillers: teams })).then(() => inForce()), { isOpen: true }));

test("apply edits, renames and removes policies", () =>
  traffic.during(async () => {
    for (const shape of [
      { fillers: teams },
      { fillers: teams, suffix: "-2" },
      {},
      { suffix: "-3" },
      { fillers: teams },
    ]) {
      await apply(next(shape));
      await inForce();
    }
  }));

test("the servers restore the policies of a set", () =>
  traffic.during(async () => {
    const declared = version;
    await policyApply(next({ fillers: teams }));
    await waitFor("the restorer", () => cluster.fabric.server.stderr.includes("restored a member"));
    await comesIntoForce(declared);
  }));

test("set rm removes policies", () =>
  traffic.during(
    async () => {
      await heddle("set", "rm", "shop", "--yes");
      await allApplied(h1);
      for (const host of [h1, h2]) expect(rulesOf(host), host.name).not.toContain("heddle_policy");
    },
    { isOpen: true },
  ));

test("policy apply creates policies", () =>
  traffic.during(() => policyApply(next()).then(() => inForce()), { isOpen: true }));

test("policy apply edits policies, also in quick succession", () =>
  traffic.during(async () => {
    for (const fillers of [0, teams, teams]) {
      await policyApply(next({ fillers }));
      await inForce();
    }
    for (let i = 0; i < 10; i++) await post(h1, next());
    await inForce();
  }));

/** Judges an outage from its change of policies until that is in force. */
function duringOutage(outage: () => Promise<void>, expected?: number): Promise<void> {
  return traffic.during(async () => {
    const startMs = performance.now();
    await outage();
    await comesIntoForce(expected);
    return performance.now() - startMs < policyChangeLimits.policyChangeWaitMs ? "in time" : "overdue";
  });
}

test.each(["h1", "h2"])("policies change while the agent of %s restarts", (name) =>
  duringOutage(async () => {
    const host = cluster.host(name);
    await cluster.fabric.agent(host).killHard();
    await Promise.all([post(host === h1 ? h2 : h1, next()), cluster.startAgent(host)]);
  }),
);

test("a change is taken back while an agent is dead, which then starts with the policies of its cache", async () => {
  const earlier = next();
  const earlierVersion = version;
  await duringOutage(() => policyApply(earlier));
  await duringOutage(() => policyApply(next()));
  await duringOutage(async () => {
    await cluster.fabric.agent(h2).killHard();
    await Promise.all([post(h1, earlier), cluster.startAgent(h2)]);
  }, earlierVersion);
});

test("an agent is killed while a change waits for the other node", () =>
  duringOutage(async () => {
    const silent = cluster.fabric.agent(h2);
    silent.kill("SIGSTOP");
    try {
      await post(h1, next());
      await expect
        .poll(async () => (await cluster.http(h1, "GET", "/v1/heddle/status")).body, { timeout: 20_000 })
        .toContain("changed rules wait for the containers that they select on node h2, for at most 15 s");
      await cluster.fabric.agent(h1).killHard();
    } finally {
      silent.kill("SIGCONT");
    }
    await cluster.startAgent(h1);
  }));

test("the server is killed right after a change", () =>
  duringOutage(async () => {
    await post(h1, next({ fillers: teams }));
    await cluster.fabric.server.killHard();
    await cluster.fabric.startServer();
    await cluster.connected();
  }));

test("a network is relabelled together with its policies, and alone", async () => {
  const staged = (stage: string) => ({ networks: [{ name: "demo", pools, labels: { stage } }] });
  const ofStage = (stage: string) => ({ peer: { namespaceSelector: { matchLabels: { stage } } } });
  await traffic.during(async () => {
    for (const stage of ["a", "b", "c"]) {
      await apply(next(ofStage(stage)), staged(stage));
      await inForce();
    }
    const both = [...next(ofStage("c")), ...next({ ...ofStage("d"), suffix: "-d" })];
    for (const stage of ["c", "d", "c"]) {
      await apply(both, staged(stage));
      await inForce();
    }
    await apply(next(), staged("c"));
    await inForce();
    await heddle("set", "rm", "--keep", "shop");
  });
});

test("a node that cannot learn the members still closes, and its status names the node that lacks", async () => {
  await cluster.fabric.agent(h2).killHard();
  await policyApply(next());
  await comesIntoForce(version, [h1]);
  expect(row(h1)).toMatchObject({
    state: "degraded",
    summary: expect.stringContaining(
      "match no container of node h2 until its agent reports them; start the agent there",
    ),
  });
  const arrived = traffic.arrived();
  await cluster.startAgent(h2);
  await waitFor("the allowed client", () => traffic.arrived() > arrived);
  await inForce();
  expect(row(h1)).toMatchObject({ state: "ok" });
  await traffic.during(async () => undefined);
});
