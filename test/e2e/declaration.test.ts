/** A fabric of three nodes is declared, changed and taken away again, with the commands of an operator. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { SetPlan } from "../../features/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { tryRun, waitFor } from "../lab/command.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { ipv4Of, TestCluster } from "../lab/test-cluster.ts";
import { projectRoot } from "../rules/source-files.ts";

const declaration = `set: shop
networks:
  - { name: front, pools: [{ cidr: 10.41.0.0/16 }, { cidr: "fd41::/64" }] }
  - { name: back, pools: [{ cidr: 10.42.0.0/16 }], labels: { stage: dev } }
policies:
  - apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata: { name: closed, namespace: back }
    spec: { podSelector: { matchLabels: { app: db } } }
  - apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata: { name: web, namespace: front }
    spec: { podSelector: {}, ingress: [{ ports: [{ port: 80 }] }] }
services:
  - { name: mail, address: 192.0.2.25, port: 25 }
keys:
  shop/password: { secretFile: password.txt }
${[1, 2, 3, 4, 5, 6, 7, 8, 9].map((n) => `  shop/k${n}: v${n}\n`).join("")}`;
const changed = declaration.replace("v1\n  shop/k2: v2", "new").replace("stage: dev", "stage: prod");
/** For commands that wait for the next comparison of a set, or for the end of a quarantine. */
const slowPoll = { ...commandPoll, timeout: 60_000 };

let cluster: TestCluster;
let h1: Host;
let h2: Host;
let before: string;

beforeAll(async () => {
  cluster = await TestCluster.open({
    hosts: { h1: 1, h2: 1, h3: 2 },
    agent: () => ["--no-docker", "--consul-namespace", "ours"],
  });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  save("password.txt", "hunter2\n");
  before = heddle("plan", "--import").stdout;
});
afterAll(() => cluster?.dispose());

function save(name: string, text: string | Buffer): string {
  const path = join(h2.dataDir, name);
  writeFileSync(path, text);
  return path;
}

/** Runs at an agent without a server on its host. */
function heddle(...args: readonly string[]) {
  return h2.tryRun(h2.heddle(...args));
}

async function value(key: string): Promise<string> {
  return (await cluster.http(cluster.host("h3"), "GET", `/v1/kv/${key}?raw`)).body;
}

test("a plan changes nothing, an apply declares everything, and a second one does nothing", async () => {
  const file = save("shop.yaml", declaration);
  const { stdout } = heddle("plan", file);
  expect(stdout).toContain("set shop: 15 to create, 0 unchanged");
  expect(stdout).not.toContain("hunter2");
  expect(await value("shop/k1")).toBe("");
  expect(heddle("apply", file).stdout).toContain("set shop: 15 created");
  expect(await value("shop/password")).toBe("hunter2");
  await cluster.resolvesAfterBarrier("mail.service.consul", ["192.0.2.25"]);
  expect(heddle("apply", file).stdout).toBe("set shop: nothing to do, 15 unchanged\n");
});

test("a key that is changed by hand stops a planned apply, and is restored and reported", async () => {
  const file = save("shop.yaml", changed);
  const { id } = JSON.parse(heddle("plan", file, "--json").stdout) as SetPlan;
  await cluster.http(h1, "PUT", "/v1/kv/shop/k1", "by hand");
  expect(heddle("apply", file, "--plan", id).stderr).toContain("SET_PLAN_OUTDATED");
  await expect.poll(() => heddle("set", "ls").stdout, slowPoll).toContain("restored key shop/k1");
  expect(await value("shop/k1")).toBe("v1");
  expect(cluster.fabric.server.stderr).toContain("restored a member of a set");
  expect(heddle("status", "--http", `unix:${join(h1.runDir, "server.sock")}`).stdout).toContain(
    "restored key shop/k1",
  );
  expect(heddle("apply", file, "--yes").stdout).toContain("set shop: 2 changed, 1 removed, 12 unchanged");
  expect([await value("shop/k1"), await value("shop/k2")]).toEqual(["new", ""]);
});

const module = `import type { Declaration } from "./heddle.d.ts";
export default {
  set: "typed",
  networks: [
    { name: "one", pools: [{ cidr: "10.51.0.0/16" }] },
    { name: "two", pools: [{ cidr: "10.52.0.0/16" }], mtu: 1400 },
  ],
} satisfies Declaration;
`;

test("another file with the set's name, and a namespace in the environment, change nothing", async () => {
  const other = save("other.yaml", "set: shop\nnetworks: [{ name: lab, pools: [10.43.0.0/16] }]\n");
  expect(heddle("apply", other)).toMatchObject({ status: 1, stderr: expect.stringContaining("SET_FOREIGN") });
  expect(heddle("plan", other, "--replace").stdout).toContain("--replace --plan");

  const inNamespace = (...args: readonly string[]) =>
    h2.tryRun(["env", "CONSUL_NAMESPACE=lab", ...h2.heddle(...args)]);
  const exported = JSON.stringify([{ key: "shop/k3", value: "", namespace: "lab" }]);
  for (const { stderr } of [
    inNamespace("kv", "put", "shop/k3", "theirs"),
    inNamespace("apply", other, "--replace"),
    heddle("kv", "import", exported),
  ])
    expect(stderr).toContain("Heddle has no namespaces");
  expect(inNamespace("network", "ls").status).toBe(0);
  expect(await value("shop/k3")).toBe("v3");

  const ours = h1.tryRun(["env", "CONSUL_NAMESPACE=ours", ...h1.heddle("kv", "get", "shop/k3")]);
  expect(ours.stdout.trim()).toBe("v3");
});

test("a module is planned like a file, and its mistakes have lines", () => {
  const utf16 = Buffer.from(`\uFEFF${module}`, "utf16le");
  expect(heddle("plan", save("good.ts", utf16)).stdout).toContain("set typed: 2 to create");
  const overlapping = heddle("plan", save("bad.ts", module.replace("10.52", "10.41")));
  expect(overlapping).toMatchObject({ status: 2, stderr: expect.stringContaining("bad.ts, line 6: ") });
  expect(heddle("plan", save("bad.ts", module.replace("1400", "unknown"))).stderr).toContain(
    "bad.ts, line 6: ",
  );
});

test("a syntax error and a malformed ID get one line each", () => {
  expect(heddle("plan", save("bad.ts", "export default { a: 1 b: 2 };")).stderr).toMatch(
    /^heddle: .*line 1.*\n$/,
  );
  expect(heddle("apply", save("shop.yaml", changed), "--plan", "nonsense").stderr).toContain(
    "12 hexadecimal digits",
  );
});

test("commands warn before a policy, a secret or a set loses its effect", () => {
  const audited = changed.replace(
    "namespace: back",
    "namespace: back, annotations: { heddle.io/mode: audit }",
  );
  expect(heddle("plan", save("audit.yaml", audited)).stderr).toContain(
    "would no longer be enforced:\n  back/closed",
  );
  const snapshot = join(h2.dataDir, "shop.snap");
  heddle("snapshot", "save", snapshot, "--user-data");
  heddle("apply", save("late.yaml", "set: late\nkeys: { late: { secretFile: password.txt } }"));
  expect(heddle("set", "rm", "late", "--keep").stderr).toContain("no longer marked as secrets");
  expect(heddle("plan", "--import", "--prefix", "late").stderr).toContain("1 key in clear text");
  heddle("apply", join(h2.dataDir, "late.yaml"), "--adopt");
  expect(heddle("snapshot", "restore", snapshot, "--yes").stdout).toContain("the snapshot lacks: late.");
});

test("the types accept a module, and find its mistakes", () => {
  save("heddle.d.ts", heddle("plan", "--types").stdout);
  const files = [save("good.ts", module), save("bad.ts", module.replace("1400", '"1400"'))];
  const { stdout } = tryRun([
    join(projectRoot, "node_modules/.bin/tsc"),
    "--noEmit",
    "--strict",
    "--ignoreConfig",
    ...files,
  ]);
  expect(stdout.match(/\w+\.ts\(\d+/g)).toEqual(["bad.ts(6"]);
});

/** Removes the set as soon as that is allowed, and checks that nothing is left of it. */
async function removeSet(): Promise<void> {
  await expect.poll(() => heddle("set", "rm", "shop", "--yes"), slowPoll).toMatchObject({ status: 0 });
  expect(heddle("set", "ls", "--json").stdout).toBe("[]\n");
  expect(heddle("plan", "--import").stdout).toBe(before);
  expect((await cluster.http(h1, "GET", "/v1/catalog/nodes")).body).not.toContain("external");
  await cluster.resolvesAfterBarrier("mail.service.consul", []);
  for (const host of cluster.hosts)
    await waitFor(
      `${host.name} to forget the networks`,
      () => !/10\.4[12]\.|fd41:/.test(host.snapshot().join("\n")),
    );
}

test("removing the set leaves nothing", removeSet);

test("a declared policy filters, and a network in use is refused in the plan", async () => {
  expect(heddle("apply", save("shop.yaml", changed))).toMatchObject({ status: 0 });
  await allApplied(h2);
  const attach = async (host: Host, args: string) => {
    const conf = { ...cluster.cni(host).list.plugins[0], type: "heddle", network: "back" };
    const runtime = cluster.cniWith(host, conf);
    const container = cluster.container(host);
    const ip = ipv4Of(await runtime.add({ ...container.attachment, args }));
    return { container, ip, detach: () => runtime.del(container.attachment) };
  };
  const web = await attach(h2, "app=web");
  const db = await attach(cluster.host("h3"), "app=db");
  const reaches = (from: typeof web, to: typeof web) =>
    from.container.tryRun(["ping", "-c1", "-W1", to.ip]).status === 0;
  await waitFor("db to reach web", () => reaches(db, web));
  expect(reaches(web, db)).toBe(false);
  const planned = heddle("set", "rm", "shop", "--dry-run");
  expect(planned).toMatchObject({
    status: 1,
    stdout: expect.stringContaining("in use by 2 containers on h2, h3"),
  });
  expect(heddle("set", "rm", "shop").stderr).toContain("IPAM_NETWORK_IN_USE");
  expect(await value("shop/k1")).toBe("new");
  await web.detach();
  await db.detach();
});

// The addresses of the two containers are in quarantine for 30 s, and the removal is refused until then.
test("a set whose network was in use can be removed after the quarantine, and leaves nothing", removeSet);

test("a set above the size of an ordinary request is applied through an agent, and removed", async () => {
  const text = "v".repeat(2000);
  const keys = Object.fromEntries(Array.from({ length: 700 }, (_, at) => [`large/k${at}`, text]));
  const file = save("large.json", JSON.stringify({ set: "large", keys }));
  expect(heddle("apply", file).stdout).toContain("set large: 700 created");
  expect(heddle("plan", file).stdout).toContain("set large: nothing to do, 700 unchanged");
  expect(await value("large/k699")).toBe(text);
  expect(heddle("set", "rm", "large", "--yes").stdout).toContain("set large: 700 removed");
});

test("a set has a policy with 20,000 ranges", () => {
  const fileOf = (first: number) => {
    const blocks = Array.from(
      { length: 20_000 },
      (_, at) =>
        `\n            - ipBlock:\n                cidr: "2a00:1450:4001:${(first + at).toString(16)}::/64"`,
    );
    const text = `set: partners
networks: [{ name: partners, pools: [10.44.0.0/16] }]
policies:
  - apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata: { name: ranges, namespace: partners }
    spec:
      podSelector: {}
      ingress:
        - from:${blocks.join("")}
`;
    return save("partners.yaml", text);
  };
  const { stdout, stderr } = heddle("apply", fileOf(1));
  expect(stdout, stderr).toContain("set partners: 2 created");
  expect(heddle("apply", fileOf(2)).stdout).toContain("set partners: 1 changed");
  expect(heddle("set", "rm", "partners", "--yes").stdout).toContain("set partners: 2 removed");
});
