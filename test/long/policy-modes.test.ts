/** Policies in audit mode and with DNS names through real processes, and beside release 0.4.0. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, onTestFailed, test } from "vitest";
import type { Trace } from "../../api/index.ts";
import { waitFor } from "../lab/command.ts";
import { current, MixedFabric, type Release, type Workload } from "../lab/mixed-fabric.ts";
import { earlierRelease } from "../lab/releases.ts";

const earlier = earlierRelease("0.4.0");
const selecting = (app: string) => ({ podSelector: { matchLabels: { app } } });
const closed = selecting("db");
const byName = {
  ...selecting("web"),
  policyTypes: ["Egress"],
  egress: [{ to: [{ domainNames: ["example.org"] }] }],
};

let fabric: MixedFabric;
afterEach(() => fabric.dispose());

/** Starts a fabric with one network per backend, named after it. */
async function start(release: Release, ...backends: readonly string[]): Promise<void> {
  fabric = new MixedFabric(release);
  onTestFailed(() => void process.stderr.write(fabric.logs()));
  await fabric.startServers();
  for (const [i, backend] of backends.entries())
    fabric.heddle(
      "s1",
      "network",
      "create",
      backend,
      "--backend",
      backend,
      "--pool",
      `10.9${i}.0.0/16`,
      `fd9${i}::/64`,
    );
  await Promise.all(fabric.agents.map((name) => fabric.start(name)));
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

test("a policy in audit mode reports what it refuses once it is enforced, also in a layer-2 network", async () => {
  await start(current, "vxlan", "bridge");
  for (const name of fabric.agents)
    fabric
      .host(name)
      .run(["sysctl", "-w", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1"]);
  for (const network of ["vxlan", "bridge"]) {
    const web = await fabric.attach("h1", network, "app=web");
    const db = await fabric.attach("h2", network, "app=db");
    expect(apply(network, "db", closed, "--audit").stdout).toBe(
      `applied policy ${network}/db in audit mode\n`,
    );
    await waitFor("audited packets", async () => {
      await becomes("open", web, db);
      return /^# audited +[1-9]/m.test(fabric.heddle("h1", "policy", "show", `${network}/db`));
    });
    expect(fabric.heddle("h1", "policy", "ls")).toMatch(new RegExp(`^${network} +db .* audit$`, "m"));
    const trace: Trace = JSON.parse(
      fabric.tryHeddle("h1", "trace", web.container.id, `${db.addresses[0]}`, "--json").stdout,
    );
    expect(trace.broken).toBeFalsy();
    expect(JSON.stringify(trace.hops)).toContain("in audit mode, no ingress rule allows");
    apply(network, "db", closed);
    await becomes("closed", web, db);
    expect(apply(network, "db", closed, "--audit").stderr).toContain("is no longer enforced");
    await becomes("open", web, db);
  }
});

test("both features wait for the last upgrade, and a forced rollback neither enforces an audit nor opens a name", async () => {
  await start(earlier, "vxlan");
  const web = await fabric.attach("h2", "vxlan", "app=web");
  const other = await fabric.attach("h2", "vxlan");
  const db = await fabric.attach("h2", "vxlan", "app=db");
  const refusals = () => [
    apply("vxlan", "db", closed, "--audit").stderr,
    apply("vxlan", "web", byName).stderr,
  ];
  await fabric.install("h1", current);
  expect(refusals()).toEqual([
    expect.stringContaining("the server lacks audit mode"),
    expect.stringContaining("DNS names"),
  ]);
  await fabric.install("s1", current);
  expect(refusals()).toEqual([
    expect.stringContaining("node h2 (0.4.0) lacks policies in audit mode"),
    expect.stringContaining("node h2 (0.4.0) lacks policies with DNS names"),
  ]);
  expect(fabric.heddle("h1", "policy", "ls", "--json").trim()).toBe("[]");

  await fabric.install("h2", current);
  expect(refusals()).toEqual(["", ""]);
  await becomes("closed", web, other);
  const listed = fabric.heddle("h1", "policy", "ls", "--json");
  await expect(fabric.down("h2", "--rollback", earlier.version)).rejects.toThrow("lacks policies");
  for (const name of ["h2", "s1"] as const)
    await fabric.install(name, earlier, "--rollback", earlier.version, "--force");
  await waitFor("the earlier agent's rules", () =>
    fabric.component("h2", "policies")?.summary.includes("ingress of 0 endpoints and egress of 1"),
  );
  expect(fabric.component("h2", "policies")?.state).toBe("ok");
  await becomes("open", other, db);
  await becomes("closed", web, other);

  await fabric.install("s1", current);
  expect(fabric.heddle("h1", "policy", "ls", "--json")).toBe(listed);
});
