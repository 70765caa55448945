/** A tenant runs a job, and then suggests, applies and removes its policies with its own token. The tests build on each other. */
import { randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { NewTenant } from "../../features/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { TestCluster } from "../lab/test-cluster.ts";

type Member = Awaited<ReturnType<typeof attach>>;

let cluster: TestCluster;
let h1: Host;
let h2: Host;
let token: string;
let file: string;
let store: Member;
let worker: Member;
let bystander: Member;
let runs = 0;

const policy = (args: readonly string[], input = "") =>
  h1.tryRun(h1.heddle("policy", ...args), { env: { HEDDLE_TOKEN: token }, input });
const gets = ({ container }: Member, { address }: Member, port: number, seconds = 20) =>
  container.tryRun(["curl", "-s", "--noproxy", "*", "-m", `${seconds}`, `http://${address}:${port}/`])
    .status === 0;

async function attach(host: Host, network: string, app: string, name = app) {
  const container = cluster.container(host);
  const runtime = cluster.cniWith(host, { ...cluster.cni(host).list.plugins[0], type: "heddle", network });
  const { ips = [] } = await runtime.add({
    ...container.attachment,
    args: `K8S_POD_NAME=${name};app=${app}`,
  });
  return { container, runtime, address: ips[0]?.address.split("/")[0] ?? "" };
}

/** Returns the port, which the kernel chooses if none is given. */
async function listen({ container }: Member, port = 0): Promise<number> {
  const listening = () =>
    [...container.run(["ss", "-Hltn"]).matchAll(/:(\d+) /g)].map(([, text]) => Number(text));
  const before = listening();
  const server = `http.createServer((_, response) => response.end()).listen(${port})`;
  container.start([process.execPath, "-e", server]);
  return waitFor("the server", () => listening().find((each) => !before.includes(each)));
}

/** A driver with its own range of ports calls the worker and the store, and is called back. */
async function runJob(meanwhile?: (driver: Member, port: number) => void): Promise<void> {
  const driver = await attach(h2, "physics", "driver", `driver-run-${++runs}`);
  driver.container.run(["sysctl", "-w", "net.ipv4.ip_local_port_range=20001 20999"]);
  const port = await listen(driver);
  await allApplied(h1);
  expect([gets(driver, worker, 50_051), gets(driver, store, 8020), gets(worker, driver, port)]).not.toContain(
    false,
  );
  meanwhile?.(driver, port);
  await driver.container.stopProcesses();
  await driver.runtime.del(driver.container.attachment);
  await driver.container.dispose();
  // The barrier includes the deletion of the driver's connections from conntrack.
  await allApplied(h1);
}

beforeAll(async () => {
  const root = randomUUID();
  process.env["HEDDLE_TOKEN"] = root;
  const lab = new Lab();
  const rootFile = join(lab.directory, "token");
  writeFileSync(rootFile, root);
  file = join(lab.directory, "policies.yaml");
  cluster = await TestCluster.open({
    lab,
    hosts: { h1: 1, h2: 2 },
    server: ["--acl", "deny", "--acl-initial-token-file", rootFile],
    agent: () => ["--no-docker"],
  });
  [h1, h2] = [cluster.host("h1"), cluster.host("h2")];
  token = (cluster.fabric.ask(h1, "tenant", "add", "physics", "--pool", "10.61.0.0/16") as NewTenant).token
    .secret;
  cluster.fabric.ask(h1, "network", "create", "data", "--pool", "10.62.0.0/16", "--policy", "shared");
  await allApplied(h1);
  store = await attach(h1, "data", "store");
  worker = await attach(h1, "physics", "worker");
  bystander = await attach(h1, "physics", "bystander");
  await Promise.all([listen(store, 8020), listen(worker, 50_051)]);
});
afterAll(() => cluster?.dispose());

test("a job that has ended gets a policy that admits its next run, and no other client", async () => {
  await runJob();
  const { status, stdout, stderr } = policy(["suggest", "--network", "physics"]);
  expect(status, stderr).toBe(0);
  expect(stderr).toContain("no whole run of driver-run-1 was watched");
  expect(stdout).not.toContain("ipBlock");
  expect(stdout).toMatch(/name: driver\n.*port: 20001, endPort: 20999.*metadata\.name: data.*port: 8020 /s);
  // The bystander stays without a policy, so that only those of the job can refuse it.
  writeFileSync(file, stdout.replace(/---\n# For bystander.*?(?=---)/s, ""));
  expect(policy(["apply", "--wait", file])).toMatchObject({ status: 0 });
  await runJob((driver, port) => {
    expect([gets(bystander, driver, port, 0.5), gets(bystander, worker, 50_051, 0.5)]).toEqual([
      false,
      false,
    ]);
  });
});

test("under the enforced policies, a run that has ended gives the same rules", () => {
  const rules = (text: string) => text.replace(/^ *#.*\n/gm, "").trim();
  const { stdout } = policy(["suggest", "--selector", "app=driver"]);
  expect(stdout).toContain("endPort: 20999");
  expect(rules(readFileSync(file, "utf8"))).toContain(rules(stdout));
});

test("`policy rm` takes the file that `apply` took, also twice and from standard input", () => {
  expect(policy(["rm", file, "polices.yaml"])).toMatchObject({
    status: 4,
    stderr: expect.stringContaining('"polices.yaml" is neither a file nor a policy'),
  });
  const names = ["physics/driver", "physics/worker"];
  expect(JSON.parse(policy(["rm", "--json", file]).stdout)).toEqual({ removed: names, absent: [] });
  expect(policy(["rm", "--wait", "-"], readFileSync(file, "utf8"))).toMatchObject({
    status: 0,
    stdout: expect.stringContaining("policy physics/driver does not exist"),
  });
  expect(gets(bystander, worker, 50_051)).toBe(true);
});
