/** Tenants and the site's own ranges, in a fabric whose upgrade is not finished at first. The tests build on each other. */
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { levelKey } from "../../store/index.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { GuardedFabric } from "../lab/guarded-fabric.ts";
import type { Host } from "../lab/host.ts";
import { changeRecord } from "../lab/stored-records.ts";
import { ipv4Of, TestCluster } from "../lab/test-cluster.ts";

/** Further addresses of the laboratory's router. */
const printer = ["192.168.5.7", "fd05::7"];
const database = "192.168.6.50";
const partner = "198.51.100.7";

let cluster: TestCluster;
let h1: Host;
const workloads = new Map<string, { readonly container: Container; readonly ipv4: string }>();

class UnfinishedFabric extends GuardedFabric {
  override async start(...args: Parameters<GuardedFabric["start"]>): Promise<void> {
    await (await this.startServer()).stop();
    await changeRecord(this.serverHost, levelKey, () => undefined);
    await super.start(...args);
  }
}

beforeAll(async () => {
  const spec = { hosts: { h1: 1 }, agent: () => ["--no-docker"] };
  cluster = await TestCluster.openWith(spec, (first) => new UnfinishedFabric(first));
  h1 = cluster.host("h1");
  for (const ip of [...printer, database, partner])
    cluster.lab.router.run(["ip", "address", "add", ip, "dev", "lo"]);
  for (const [i, tenant] of ["physics", "genomics"].entries())
    ask("tenant", "add", tenant, "--pool", `10.6${i}.0.0/16`, `fd6${i}::/64`);
  await cluster.settled();
  const [installed] = cluster.cni(h1).list.plugins;
  for (const network of ["physics", "genomics", "demo"]) {
    const container = cluster.container(h1);
    const result = await cluster
      .cniWith(h1, { ...installed, type: "heddle", network })
      .add(container.attachment);
    workloads.set(network, { container, ipv4: ipv4Of(result) });
  }
});
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));
afterAll(() => cluster?.dispose());

const ask = (...args: readonly string[]) => cluster.fabric.ask(h1, ...args);
const workloadOf = (network: string) => workloads.get(network) ?? expect.unreachable();
const output = (...args: readonly string[]) =>
  h1.tryRun(h1.heddle(...args), { env: { HEDDLE_TOKEN: h1.token ?? "" } }).stdout;

/** Returns the networks whose container gets an answer, after the last change has reached the kernel. */
async function clientsOf(address: string): Promise<string[]> {
  await cluster.settled();
  const answered = [...workloads].map(async ([network, { container }]) =>
    (await container.runAsync(["ping", "-c2", "-i0.2", "-W1", address])).status === 0 ? [network] : [],
  );
  return (await Promise.all(answered)).flat();
}

function carryOut(advice: string): void {
  const [, command = ""] =
    /heddle (network update physics --allow [\d./]+)/.exec(advice) ?? expect.unreachable(advice);
  ask(...command.split(" "));
}

test("the finish closes private addresses to tenants, apart from those that its dry run has kept open", async () => {
  const ping = workloadOf("physics").container.start(["ping", "-i0.2", "-w100", database]);
  await waitFor("an answer", () => ping.stdout.includes("bytes from"));
  carryOut(output("upgrade", "finish", "--dry-run"));
  await ping.stop();
  for (const address of printer)
    await expect.poll(() => clientsOf(address)).toEqual(["physics", "genomics", "demo"]);
  ask("upgrade", "finish", "--yes");
  for (const address of printer) expect(await clientsOf(address)).toEqual(["demo"]);
  expect(await clientsOf(database)).toEqual(["physics", "demo"]);
  expect(await clientsOf(partner)).toEqual(["physics", "genomics", "demo"]);
});

test("a trace names the rule, and its fix opens the address", async () => {
  ask("network", "update", "physics", "--remove-allow", `${database}/32`);
  expect(await clientsOf(database)).toEqual(["demo"]);
  carryOut(output("trace", workloadOf("physics").ipv4, database));
  expect(await clientsOf(database)).toEqual(["physics", "demo"]);
  expect(output("network", "show", "physics")).toContain(`${database}/32`);
});

test("on its gateway, a route is open only to the tenants that it admits", async () => {
  for (const range of ["192.168.5.0/24", "fd05::/64", "198.51.100.0/24"])
    ask("route", "add", range, "--via", "h1", "--network", "genomics");
  for (const address of [...printer, partner])
    await expect.poll(() => clientsOf(address)).toEqual(["genomics", "demo"]);
});
