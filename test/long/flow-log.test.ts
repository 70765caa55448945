/** `heddle flows` with real packets: on two hosts, and with two servers. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Flow, Flows } from "../../api/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { current, MixedFabric } from "../lab/mixed-fabric.ts";
import { TestCluster } from "../lab/test-cluster.ts";

const lab = (program: string) => [process.execPath, join(import.meta.dirname, "../lab", program)];

interface Workload {
  readonly container: Container;
  readonly addresses: readonly string[];
}

/** Opens one TCP connection and closes it. Returns false if it was not accepted within the time. */
function connects({ container }: Workload, address = "", port = 5432, seconds = 0.3): boolean {
  return (
    container.tryRun(["timeout", `${seconds}`, "bash", "-c", `exec 3<>/dev/tcp/${address}/${port}`])
      .status === 0
  );
}

function sends({ container }: Workload, address = "", port = 9, count = 1): void {
  container.run([...lab("flood.ts"), address, `${port}`, `${count}`, "20"]);
}

async function serve({ container }: Workload, port = 5432): Promise<void> {
  const server = container.start([...lab("tcp-echo.ts"), "serve", `${port}`]);
  await waitFor("the echo server", () => server.stdout !== "");
}

function policyFile(host: Host, network: string, name: string, spec: string): string {
  const file = join(host.dataDir, `${name}.yaml`);
  const metadata = `{name: ${name}, namespace: ${network}}`;
  writeFileSync(
    file,
    `{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: ${metadata}, spec: {${spec}}}`,
  );
  return file;
}

const webToDatabase =
  "podSelector: {matchLabels: {app: db}}, ingress: [{from: [{podSelector: {matchLabels: {app: web}}}], ports: [{port: 5432}]}]";

describe("on two hosts", () => {
  let cluster: TestCluster;
  let [h1, h2]: [Host, Host] = [] as never;
  let [db, web, guest]: [Workload, Workload, Workload] = [] as never;
  let serviceAddress: string;

  const ask = (...args: readonly string[]) => cluster.fabric.ask(h1, ...args);
  const flows = (...args: readonly string[]) => (ask("flows", ...args) as Flows).flows;
  const refusedBy = (policy: string) =>
    askApi<Flows>(h1, "flows?limit=0").refusals.find((each) => each.policy === policy)?.packets ?? 0;

  async function attach(host: Host, name: string, app: string, network = "demo"): Promise<Workload> {
    const container = cluster.container(host);
    const { list } = cluster.cni(host);
    const conf = { ...list, name: network, plugins: [{ ...list.plugins[0], type: "heddle", network }] };
    const args = `K8S_POD_NAME=${name};app=${app}`;
    const { ips = [] } = await cluster.cniWith(host, conf).add({ ...container.attachment, args });
    return { container, addresses: ips.map(({ address }) => address.split("/")[0] ?? "") };
  }

  beforeAll(async () => {
    cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 }, agent: () => ["--no-docker"] });
    h1 = cluster.host("h1");
    h2 = cluster.host("h2");
    ask("policy", "apply", policyFile(h1, "demo", "db", webToDatabase));
    const out =
      "podSelector: {matchLabels: {app: web}}, policyTypes: [Egress], egress: [{ports: [{port: 5432}]}]";
    ask("policy", "apply", policyFile(h1, "demo", "web-out", out));
    db = await attach(h1, "db-1", "db");
    web = await attach(h2, "web-1", "web");
    guest = await attach(h2, "guest-1", "guest");
    await serve(db);
    const Meta = { "heddle-virtual": "true" };
    await cluster.registered(h1, { Name: "db", Address: db.addresses[0], Port: 5432, Meta });
    serviceAddress = await cluster.serviceAddress(h2, "db");
    const scout = await attach(h2, "scout", "web");
    for (const address of [...db.addresses, serviceAddress])
      await waitFor("the path", () => connects(scout, address));
  });
  afterAll(() => cluster?.dispose());

  test("an allowed connection shows once, with both names, the dialled address and both policies", () => {
    expect(connects(web, serviceAddress, 5432, 10)).toBe(true);
    expect(flows("--from", "web-1")).toEqual([
      {
        atMs: expect.closeTo(Date.now(), -5),
        node: "h1",
        verdict: "allowed",
        protocol: "tcp",
        port: 5432,
        from: {
          kind: "container",
          address: web.addresses[0],
          node: "h2",
          network: "demo",
          container: "web-1",
        },
        to: {
          kind: "container",
          address: db.addresses[0],
          node: "h1",
          network: "demo",
          container: "db-1",
          service: "db",
        },
        via: { address: serviceAddress, port: 5432, service: "db" },
        policy: "demo/db",
        policies: ["demo/db", "demo/web-out"],
        count: 1,
      },
    ]);
  });

  test("a connection that the other node refuses shows as refused only, in both families", async () => {
    // Long enough for a second SYN, and for a client that starts late.
    expect(connects(guest, serviceAddress, 5432, 3)).toBe(false);
    expect(connects(guest, db.addresses[1], 5432, 3)).toBe(false);
    const refused = { verdict: "refused", node: "h1", rule: "ingress", policy: "demo/db", count: 1 };
    await expect
      .poll(() => flows("--from", "guest-1"), commandPoll)
      .toMatchObject([
        { ...refused, to: { address: db.addresses[0] }, via: { address: serviceAddress } },
        { ...refused, to: { address: db.addresses[1], container: "db-1", service: "db" } },
      ]);
    expect(flows("--dropped", "--to", serviceAddress)).toHaveLength(1);
  });

  test("a refusal by the client's policy names the destination on the other node", async () => {
    sends(web, db.addresses[0], 53);
    await expect
      .poll(() => flows("--policy", "web-out", "--dropped"), commandPoll)
      .toMatchObject([{ node: "h2", rule: "egress", protocol: "udp", port: 53, to: { container: "db-1" } }]);
  });

  test("a follower sees each short connection once", async () => {
    const follower = h2.start(h2.heddle("flows", "--follow", "--json", "--allowed", "--from", "web-1"));
    const counted = () =>
      follower.stdout
        .split("\n")
        .slice(0, -1)
        .reduce((sum, line) => sum + (JSON.parse(line) as Flow).count, 0);
    await expect.poll(counted).toBe(1);
    for (let i = 0; i < 20; i++) expect(connects(web, db.addresses[i % 2], 5432, 10)).toBe(true);
    await expect.poll(counted).toBe(21);
    await follower.stop();
    expect(counted()).toBe(21);
  });

  test("isolation and source rules show with their reason, also after the container has ended", async () => {
    ask("network", "create", "vault", "--pool", "10.91.0.0/16", "--policy", "internal");
    const job = await attach(h2, "job-1", "job", "vault");
    await allApplied(h2);
    expect(h2.run(["nft", "list", "ruleset"])).toContain("isolation");
    sends(job, db.addresses[0]);
    guest.container.run(["ip", "address", "add", "10.90.200.200/32", "dev", "eth0"]);
    guest.container.tryRun(["ping", "-c1", "-W0.1", "-I", "10.90.200.200", db.addresses[0] ?? ""]);
    guest.container.run(["ip", "address", "del", "10.90.200.200/32", "dev", "eth0"]);
    await cluster.cni(h2).del(job.container.attachment);
    await expect
      .poll(() => flows("--network", "vault"), commandPoll)
      .toMatchObject([{ rule: "internal", from: { container: "job-1" } }]);
    expect(flows("--from", "10.90.200.0/24")).toMatchObject([
      { rule: "source:forged", protocol: "icmp", node: "h2" },
    ]);
  });

  test("a policy of a layer-2 network shows its refusals and its allowed connections", async () => {
    ask("network", "create", "lan", "--pool", "10.92.0.0/16", "--backend", "bridge");
    ask("policy", "apply", policyFile(h1, "lan", "lan-db", webToDatabase));
    const target = await attach(h1, "lan-db", "db", "lan");
    const client = await attach(h2, "lan-web", "web", "lan");
    const other = await attach(h1, "lan-guest", "guest", "lan");
    await serve(target);
    await waitFor("the segment", () => connects(client, target.addresses[0]));
    expect(connects(other, target.addresses[0], 5432, 3)).toBe(false);
    await expect
      .poll(() => flows("--from", "lan-guest"), commandPoll)
      .toMatchObject([{ verdict: "refused", policy: "lan/lan-db" }]);
    expect(flows("--from", "lan-web", "--allowed")).toMatchObject([
      { policy: "lan/lan-db", to: { container: "lan-db" } },
    ]);
  });

  test("a flood is counted exactly, is sampled, and hides no other source", async () => {
    const noisy = await attach(h1, "noisy", "guest");
    const quiet = await attach(h1, "quiet", "guest");
    const before = refusedBy("demo/db");
    const flood = noisy.container.start([
      ...lab("flood.ts"),
      db.addresses[0] ?? "",
      "1000",
      "100000",
      "20",
      "50000",
    ]);
    await waitFor("the flood", () => refusedBy("demo/db") > before);
    sends(quiet, db.addresses[0]);
    await flood.ended;
    await expect.poll(() => refusedBy("demo/db")).toBe(before + Number.parseInt(flood.stdout, 10) + 1);
    expect(flows("--dropped", "--limit", "12").map(({ from }) => from.container)).toContain("quiet");
    expect(flows("--from", "noisy", "--limit", "1000").length).toBeLessThan(400);
  });

  test("the counts survive the loss of the table", async () => {
    const before = refusedBy("demo/db");
    h1.run(["nft", "flush", "ruleset"]);
    const isRecording = (table: string) =>
      h1.tryRun(["nft", "list", "table", "inet", table]).stdout.includes("log group");
    await waitFor("the repair", () => isRecording("heddle") && isRecording("heddle_policy"));
    sends(guest, db.addresses[0], 9, 5);
    await expect.poll(() => refusedBy("demo/db")).toBe(before + 5);
    const { body } = await cluster.http(h1, "GET", "/v1/agent/metrics?format=prometheus");
    expect(body).toContain(
      `heddle_policy_refused_packets_total{policy="demo/db",direction="ingress"} ${before + 5}`,
    );
  });

  test("prints a table, and names a node whose agent is away", async () => {
    await cluster.fabric.agent(h2).stop();
    const { stdout, stderr, status } = h1.tryRun(h1.heddle("flows", "--dropped", "--from", "quiet"));
    expect(stdout).toMatch(
      /refused +quiet 10\.90\S+ +db-1 \[db\] 10\.90\S+ +9\/udp +demo +h1 +1 +demo\/db: no ingress rule/,
    );
    expect({ status, stderr }).toEqual({
      status: 0,
      stderr: expect.stringMatching(/^heddle: not observed: h2: .*start the agent/),
    });
    expect(h1.tryRun(h1.heddle("flows", "--node", "h3")).status).toBe(4);
    expect(h1.tryRun(h1.heddle("flows", "--from", "10.90.0.1/16")).status).toBe(2);
  });
});

describe("with two servers", () => {
  let fabric: MixedFabric;
  const flowsAt = (host: "s1" | "s2" | "h1" | "h2") =>
    JSON.parse(fabric.heddle(host, "flows", "--dropped", "--json")) as Flows;

  beforeAll(async () => {
    fabric = new MixedFabric(current, "etcd");
    await fabric.startServers();
    for (const agent of fabric.agents) await fabric.start(agent);
    fabric.heddle("h1", "network", "create", "shop", "--pool", "10.93.0.0/16");
    fabric.heddle("h1", "policy", "apply", policyFile(fabric.host("h1"), "shop", "db", webToDatabase));
  });
  afterAll(() => fabric?.dispose());

  test("every agent and server reaches the nodes of the other server", async () => {
    const db = await fabric.attach("h1", "shop", "K8S_POD_NAME=db-1;app=db");
    const guest = await fabric.attach("h2", "shop", "K8S_POD_NAME=guest-1");
    await waitFor("a refusal", () => !connects(guest, db.addresses[0]) && flowsAt("h1").flows.length > 0);
    for (const host of ["s1", "s2", "h1", "h2"] as const)
      expect(flowsAt(host)).toMatchObject({
        flows: [{ from: { container: "guest-1" }, to: { container: "db-1" } }],
        unobserved: [],
        incomplete: [],
      });
  });

  test("a server without agents reaches them too, and no server logs the questions", async () => {
    await fabric.down("h2");
    expect(flowsAt("s2")).toMatchObject({
      flows: [{ to: { container: "db-1" } }],
      unobserved: [{ node: "h2" }],
    });
    expect(fabric.logs()).not.toContain("callFailed");
    await fabric.start("h2");
  });
});
