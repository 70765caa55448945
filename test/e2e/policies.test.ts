/**
 * Network policies on two hosts, judged by streams of packets that continue while agents are killed and
 * policies change.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Flows } from "../../api/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { type Background, waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { difference, ipv4Of, TestCluster } from "../lab/test-cluster.ts";

const program = join(import.meta.dirname, "../lab/packet-stream.ts");
const port = 7000;

let cluster: TestCluster;
let h1: Host;
let h2: Host;
let database: { readonly container: Container; readonly ip: string };
let log: Background;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 }, agent: () => ["--no-docker"] });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  database = await attach(h1, "app=db");
  log = database.container.start([process.execPath, program, "listen", `${port}`]);
});
afterAll(() => cluster?.dispose());

async function attach(
  host: Host,
  args: string,
): Promise<{ readonly container: Container; readonly ip: string }> {
  const container = cluster.container(host);
  return { container, ip: ipv4Of(await cluster.cni(host).add({ ...container.attachment, args })) };
}

function send(container: Container, name: string): void {
  container.start([process.execPath, program, "send", name, database.ip, `${port}`]);
}

/** Numbers of the packets that arrived under the name. */
function arrived(name: string): readonly number[] {
  const lines = log.stdout.split("\n").filter((line) => line.startsWith(`${name} `));
  return lines.map((line) => Number(line.slice(name.length + 1)));
}

async function arrives(name: string): Promise<void> {
  const { length } = arrived(name);
  await waitFor(`packets of ${name}`, () => arrived(name).length > length + 5 || undefined);
}

/** Resolves when no packet of `name` arrives while 20 of `other` do. */
async function stops(name: string, other: string): Promise<void> {
  await waitFor(`${name} to be closed out`, async () => {
    const before = arrived(name).length;
    const from = arrived(other).length;
    await waitFor(`packets of ${other}`, () => arrived(other).length > from + 20 || undefined);
    return arrived(name).length === before || undefined;
  });
}

function apply(...rules: readonly string[]): void {
  const file = join(h1.dataDir, "policy.yaml");
  const head = [
    "apiVersion: networking.k8s.io/v1",
    "kind: NetworkPolicy",
    "metadata: {name: db, namespace: demo}",
  ];
  const spec = [
    "spec:",
    "  podSelector: {matchLabels: {app: db}}",
    "  ingress:",
    ...rules.map((rule) => `  - ${rule}`),
  ];
  writeFileSync(file, [...head, ...spec, ""].join("\r\n"));
  expect(cluster.fabric.ask(h1, "policy", "apply", file)).toEqual({ applied: ["demo/db"] });
}

const fromWeb = "from: [{podSelector: {matchLabels: {app: web}}}]";

test("a policy admits the containers that it names, on every host, and nobody else", async () => {
  const near = await attach(h1, "app=web");
  const far = await attach(h2, "app=web");
  const outsider = await attach(h1, "app=other");
  const guest = await attach(h2, "");
  for (const [name, { container }] of Object.entries({ near, far, outsider, guest })) send(container, name);
  for (const name of ["near", "far", "outsider", "guest"]) await arrives(name);
  apply(fromWeb);
  // A sender that pauses would look like one that is closed out.
  await allApplied(h1);
  expect(h1.run(["nft", "list", "tables"])).toContain("heddle_policy");
  await arrives("far");
  await stops("outsider", "far");
  await stops("guest", "far");
  await arrives("near");
});

test("policy show names its container and counts its refusals, and policy apply takes the output", () => {
  const shown = h2.run(h2.heddle("policy", "show", "demo/db"));
  expect(shown).toMatch(new RegExp(`^# +now 1 container\\n# +\\S+ on h1 \\(${database.ip}\\b`, "m"));
  expect(shown).toMatch(/^# refused +[1-9][\d,]* packets? in, 0 packets out/m);
  expect(h2.run(h2.heddle("policy", "apply", "-"), { input: shown })).toBe("applied policy demo/db\n");
});

test("service show names the container at the address of an instance", async () => {
  h2.run(h2.heddle("service", "register", "--name", "db", "--address", database.ip));
  await expect
    .poll(() => h2.tryRun(h2.heddle("service", "show", "db")).stdout, commandPoll)
    .toMatch(/^ +container +\S+-h1-c0$/m);
});

test("`heddle flows` on the other host shows the refused container, and only as refused", async () => {
  const { flows, unobserved } = cluster.fabric.ask(h2, "flows", "--to", database.ip, "--node", "h2") as Flows;
  const shown = flows.map(({ verdict, from, node, policy }) => ({
    verdict,
    from: from.container,
    node,
    policy,
  }));
  expect(unobserved).toEqual([]);
  expect(shown.toSorted((a, b) => a.verdict.localeCompare(b.verdict))).toEqual([
    { verdict: "allowed", from: expect.stringMatching(/c2$/), node: "h1", policy: "demo/db" },
    { verdict: "refused", from: expect.stringMatching(/c4$/), node: "h1", policy: "demo/db" },
  ]);
});

/** Lets the agents do something meanwhile, and fails if a packet of an admitted container is lost or another one gets through. */
async function nothingChanges(meanwhile: () => Promise<void>): Promise<void> {
  const refused = () => [arrived("outsider").length, arrived("guest").length];
  const before = refused();
  const from = { near: arrived("near").at(-1) ?? 0, far: arrived("far").at(-1) ?? 0 };
  await meanwhile();
  for (const name of ["near", "far"]) await arrives(name);
  expect(refused()).toEqual(before);
  for (const name of ["near", "far"] as const) {
    const numbers = arrived(name)
      .filter((number) => number > from[name])
      .toSorted((a, b) => a - b);
    expect(numbers).toEqual(numbers.map((_, i) => from[name] + 1 + i));
  }
}

test("nothing leaks and nothing is lost while agents are killed, stopped and started", () =>
  nothingChanges(async () => {
    for (const host of [h1, h2])
      for (const end of ["killHard", "stop"] as const) {
        await cluster.fabric.agent(host)[end]();
        for (const name of ["near", "far"]) await arrives(name);
        await cluster.startAgent(host);
        for (const name of ["near", "far"]) await arrives(name);
      }
  }));

test("nor while agents start without a server, and it comes back", () =>
  nothingChanges(async () => {
    await cluster.fabric.server.killHard();
    for (const host of [h1, h2]) {
      await cluster.fabric.agent(host).killHard();
      await cluster.startAgent(host);
    }
    for (const name of ["near", "far"]) await arrives(name);
    await cluster.fabric.startServer();
    await cluster.connected();
    expect(cluster.fabric.ask(h2, "policy", "ls")).toHaveLength(1);
  }));

test("nor while the policy is replaced", () =>
  nothingChanges(async () => {
    const rules = () =>
      h1.run(["nft", "list", "table", "inet", "heddle_policy"]).match(/comment/g)?.length ?? 0;
    const before = rules();
    apply(fromWeb, "from: [{podSelector: {matchLabels: {app: nobody}}}]");
    await allApplied(h1);
    expect(rules()).toBeGreaterThan(before);
    apply(fromWeb);
    await allApplied(h1);
    expect(rules()).toBe(before);
  }));

test("nor while the policy gets and loses 20,000 ranges", () =>
  nothingChanges(async () => {
    const blocks = Array.from({ length: 20_000 }, (_, i) =>
      i % 2 === 0 ? `20.${i >> 8}.${i & 255}.0/24` : `"2a00:1450:4001:${i.toString(16)}::/64"`,
    ).map((cidr) => `\n        - ipBlock:\n            cidr: ${cidr}`);
    const ranges = (family: number) => h1.run(["nft", `list set inet heddle_policy ranges${family}`]);
    apply(fromWeb, `from:${blocks.join("")}`);
    await allApplied(h1);
    expect([4, 6].map((family) => ranges(family).match(/ \. 0x/g)?.length)).toEqual([10_000, 10_000]);
    apply(fromWeb);
    await allApplied(h1);
    expect(ranges(6)).not.toContain("2a00:");
  }));

test("a new container is closed, or admitted, from its first packet on", async () => {
  send((await attach(h2, "app=late")).container, "late");
  const web = await attach(h2, "app=web");
  send(web.container, "web");
  await arrives("web");
  expect(arrived("late")).toEqual([]);
});

test.each([
  ["whole networks", ""],
  ["containers of networks", ", podSelector: {matchLabels: {app: web}}"],
])("a changed label of a network applies at once to a rule for %s", async (_, containers) => {
  const label = (...options: string[]) => cluster.fabric.ask(h2, "network", "update", "demo", ...options);
  const allButDev = "namespaceSelector: {matchExpressions: [{key: stage, operator: NotIn, values: [dev]}]}";
  label("--label", "stage=prod");
  apply(`from: [{${allButDev}${containers}}]`, "from: [{podSelector: {matchLabels: {app: late}}}]");
  for (const name of ["near", "far", "late"]) await arrives(name);
  expect(h1.tryRun(h1.heddle("policy", "ls")).stderr).toContain('no network has the label "stage=dev"');
  label("--label", "stage=dev");
  for (const name of ["near", "far"]) await stops(name, "late");
  expect(h1.run(h1.heddle("network", "ls"))).toMatch(/^demo .* stage=dev$/m);
  label("--remove-label", "stage");
  for (const name of ["near", "far"]) await arrives(name);
  apply(fromWeb);
});

test("a changed policy applies at once, and without it everybody gets through again", async () => {
  apply(fromWeb, "from: [{podSelector: {matchLabels: {app: late}}}]");
  await arrives("late");
  expect(cluster.fabric.ask(h2, "policy", "ls")).toMatchObject([
    { metadata: { name: "db", namespace: "demo" } },
  ]);
  apply("from: [{ipBlock: {cidr: 192.0.2.0/24}}]");
  await waitFor("everybody to be closed out", async () => {
    const before = log.stdout;
    // An answered request of the agent takes longer than the streams' pause.
    for (let i = 0; i < 5; i++) await cluster.http(h1, "GET", "/v1/heddle/status");
    return log.stdout === before || undefined;
  });
  cluster.fabric.ask(h1, "policy", "rm", "demo/db");
  for (const name of ["far", "outsider", "guest"]) await arrives(name);
  await allApplied(h1);
  expect(h1.run(["nft", "list", "tables"])).not.toContain("heddle_policy");
});

test("a manifest in UTF-16 on standard input is applied, and the status counts each container once", async () => {
  const manifest = [
    "{apiVersion: v1, kind: Service}",
    "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: db}, spec: {podSelector: {matchLabels: {app: db}}}}",
  ];
  const file = join(h1.dataDir, "chart.yaml");
  writeFileSync(file, `\ufeff${manifest.join("\r\n---\r\n")}`, "utf16le");
  const command = h1.heddle("policy", "apply", "--network", "demo", "-");
  expect(h1.tryRun(["sh", "-c", 'exec "$@" <"$0"', file, ...command])).toMatchObject({
    stdout: "applied policy demo/db\n",
    stderr: "heddle: skipped other objects: 1 Service\n",
  });
  await expect
    .poll(() => h1.tryRun(h1.heddle("status")).stdout, commandPoll)
    .toContain("ingress of 1 endpoint and");
  cluster.fabric.ask(h1, "policy", "rm", "demo/db");
});

test("a policy for a network that does not exist is refused, and so is a misspelt field", () => {
  const file = join(h1.dataDir, "wrong.yaml");
  const policy = (namespace: string, field: string) =>
    `apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: a, namespace: ${namespace}}\nspec:\n  ${field}: {}\n`;
  const refused = (text: string) => {
    writeFileSync(file, text);
    return h1.tryRun(h1.heddle("policy", "apply", file));
  };
  expect(refused(policy("nowhere", "podSelector"))).toMatchObject({
    status: 4,
    stderr: expect.stringContaining("nowhere"),
  });
  expect(refused(policy("demo", "podSelektor"))).toMatchObject({
    status: 2,
    stderr: expect.stringContaining("line 5"),
  });
  expect(h1.tryRun(h1.heddle("policy", "rm", "demo/none")).status).toBe(4);
});

test("a purge leaves the host as it was", async () => {
  apply(fromWeb);
  const tables = () => h2.run(["nft", "list", "tables"]);
  await allApplied(h2);
  expect(tables()).toContain("heddle_policy");
  await cluster.fabric.agent(h2).stop();
  expect(tables()).toContain("heddle_policy");
  const purge = h2.heddle("down", "--purge", "--data-dir", h2.dataDir);
  expect(h2.tryRun(purge)).toMatchObject({
    status: 2,
    stderr: expect.stringMatching(/disconnects these containers:\n.*interface hd.*CLI_NOT_CONFIRMED/s),
  });
  expect(tables()).toContain("heddle_policy");
  h2.run([...purge, "--yes"]);
  expect(difference(cluster.before.get(h2) ?? [], h2.snapshot())).toEqual([]);
});
