/** Policies in audit mode and with DNS names through real processes, and beside the previous release. The tests build on each other. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import type { Trace } from "../../api/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import { current, MixedFabric, type Workload } from "../lab/mixed-fabric.ts";
import { previous } from "../lab/releases.ts";

const selecting = (app: string) => ({ podSelector: { matchLabels: { app } } });
const closed = selecting("db");
const byName = {
  ...selecting("web"),
  policyTypes: ["Egress"],
  egress: [{ to: [{ domainNames: ["example.org"] }] }],
};

const fabric = new MixedFabric(previous);
/** Containers of the network `vxlan` on h2. */
let web: Workload;
let other: Workload;
let db: Workload;

beforeAll(async () => {
  await fabric.startServers();
  createNetwork("vxlan", 90);
  await Promise.all(fabric.agents.map((name) => fabric.start(name)));
  web = await fabric.attach("h2", "vxlan", "app=web");
  other = await fabric.attach("h2", "vxlan");
  db = await fabric.attach("h2", "vxlan", "app=db");
});
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(fabric.logs())));
afterAll(() => fabric.dispose());

/** Names the network after its backend. */
function createNetwork(backend: string, pool: number): void {
  const pools = [`10.${pool}.0.0/16`, `fd${pool}::/64`];
  fabric.heddle("s1", "network", "create", backend, "--backend", backend, "--pool", ...pools);
}

function apply(namespace: string, name: string, spec: object, ...flags: readonly string[]) {
  const file = join(fabric.host("h1").dataDir, "policy.json");
  const type = { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy" };
  writeFileSync(file, JSON.stringify({ ...type, metadata: { name, namespace }, spec }));
  return fabric.tryHeddle("h1", "policy", "apply", file, ...flags);
}

async function becomes(state: "open" | "closed", from: Workload, to: Workload): Promise<void> {
  const reaches = async (address: string) =>
    (await from.container.runAsync(["ping", "-c1", "-W1", address])).status === 0;
  await Promise.all(
    to.addresses.map((address) =>
      waitFor(`${address} to be ${state}`, async () => (await reaches(address)) === (state === "open")),
    ),
  );
}

test("the previous release enforces the policies that a server of this one stores", async () => {
  await fabric.install("s1", current);
  await fabric.install("h1", current);
  expect(apply("vxlan", "db", closed, "--audit")).toMatchObject({ status: 0, stderr: "" });
  expect(apply("vxlan", "web", byName)).toMatchObject({ status: 0, stderr: "" });
  await becomes("closed", web, other);
  await becomes("open", other, db);
  await fabric.install("h2", current);
});

test("a policy in audit mode reports what it refuses once it is enforced, also in a layer-2 network", async () => {
  for (const name of fabric.agents)
    fabric
      .host(name)
      .run(["sysctl", "-w", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1"]);
  createNetwork("bridge", 91);
  await allApplied(fabric.host("h1"));
  const from = await fabric.attach("h1", "bridge", "app=web");
  const to = await fabric.attach("h2", "bridge", "app=db");
  expect(apply("bridge", "db", closed, "--audit").stdout).toBe("applied policy bridge/db in audit mode\n");
  await waitFor("audited packets", async () => {
    await becomes("open", from, to);
    return /^# audited +[1-9]/m.test(fabric.heddle("h1", "policy", "show", "bridge/db"));
  });
  expect(fabric.heddle("h1", "policy", "ls")).toMatch(/^bridge +db .* audit$/m);
  const trace: Trace = JSON.parse(
    fabric.tryHeddle("h1", "trace", from.container.id, `${to.addresses[0]}`, "--json").stdout,
  );
  expect(trace.broken).toBeFalsy();
  expect(JSON.stringify(trace.hops)).toContain("in audit mode, no ingress rule allows");
  apply("bridge", "db", closed);
  await becomes("closed", from, to);
  expect(apply("bridge", "db", closed, "--audit").stderr).toContain("would no longer be enforced");
  expect(apply("bridge", "db", closed, "--audit", "--yes").status).toBe(0);
  await becomes("open", from, to);
});

test("a rollback neither enforces an audit nor opens a name or a named port", async () => {
  const guarded = await fabric.attach("h2", "vxlan", "app=guarded");
  apply("vxlan", "named", { ...selecting("guarded"), ingress: [{ ports: [{ port: "api" }] }] });
  const listed = fabric.heddle("h1", "policy", "ls", "--json");
  for (const name of ["h2", "h1", "s1"] as const) await fabric.install(name, previous);
  await allApplied(fabric.host("h1"));
  expect(fabric.heddle("h1", "policy", "ls", "--json")).toBe(listed);
  expect(fabric.component("h2", "policies")?.state).toBe("ok");
  await becomes("open", other, db);
  await becomes("closed", web, other);
  await becomes("closed", other, guarded);
});
