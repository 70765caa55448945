/**
 * `heddle trace` names the hop that breaks a connection. Each hop is broken by hand. The agent restores a lost kernel
 * entry within moments, so a rival program removes it again each time, as some network managers do.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parseTarget } from "../../api/answers/index.ts";
import type { Trace } from "../../api/index.ts";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { apiCommand } from "../lab/local-api.ts";
import { ipv4Of, type Member, TestCluster } from "../lab/test-cluster.ts";

const service = "db.service.consul";
const port = 5432;

let cluster: TestCluster;
let h1: Host;
let h2: Host;
let web: Member;
let db: Member;
let files: string;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 } });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  web = await cluster.attach(h1);
  db = await cluster.attach(h2);
  files = mkdtempSync(join(tmpdir(), "heddle-trace-"));
  db.container.serveHttp(port, files);
  await cluster.registered(h2, {
    ID: "db-1",
    Name: "db",
    Address: db.ipv4,
    Port: port,
    Check: { CheckID: "db-alive", Name: "alive", TTL: "10m", Status: "passing" },
  });
  await cluster.resolvesAfterBarrier(service, [db.ipv4]);
  await works(service);
});
afterAll(async () => {
  rmSync(files, { recursive: true, force: true });
  await cluster?.dispose();
});

async function trace(from: string, to: string, host = h1): Promise<Trace> {
  const { stdout, stderr } = await host.runAsync(host.heddle("trace", from, to, "--json"));
  if (stdout === "") throw new Error(stderr);
  return JSON.parse(stdout) as Trace;
}

/** Sends the request of the command, for a twentieth of its CPU time. For polls. */
async function askTrace(to: string): Promise<Trace> {
  const body = { from: web.container.id, ...parseTarget(to) };
  const { status, stdout, stderr } = await h1.runAsync(apiCommand(h1, "trace", { body }));
  if (status !== 0) throw new Error(`${stdout}${stderr}`);
  return JSON.parse(stdout) as Trace;
}

interface Break {
  readonly hop: string;
  readonly node?: string;
  readonly text: string;
  readonly to?: () => string;
}

/** Repeats the trace, because a break may need a moment to show. */
async function names({ hop, node = "h1", text, to = () => db.ipv4 }: Break): Promise<Trace> {
  let last: Trace | undefined;
  try {
    return await waitFor(`a trace to name ${hop} on ${node}`, async () => {
      last = await askTrace(to());
      const { broken } = last;
      return broken?.hop === hop && broken.node === node && broken.text.includes(text) ? last : undefined;
    });
  } catch (error) {
    throw new Error(JSON.stringify(last, undefined, 2), { cause: error });
  }
}

async function works(to = `${db.ipv4}:${port}`): Promise<void> {
  await waitFor("the connection to work", async () => (await askTrace(to)).broken === undefined);
}

/** Removes the entry at once whenever something changes, and every 300 ms in any case. */
async function withRival<T>(host: Host, remove: string, monitor: string, work: () => Promise<T>): Promise<T> {
  const onChange = `stdbuf -oL ${monitor} | while read -r _; do ${remove}; done`;
  const rival = host.start(["setsid", "sh", "-c", `while sleep 0.3; do ${remove}; done & ${onChange}`]);
  try {
    return await work();
  } finally {
    process.kill(-rival.pid, "SIGKILL");
    await rival.ended;
  }
}

const restrictIngress = (rule: object) => cluster.fabric.applyPolicy("db", { ingress: [rule] });

describe("a connection that works", () => {
  test("shows each hop on both nodes and exits with 0", () => {
    const { status, stdout } = h1.tryRun(h1.heddle("trace", web.container.id, `${service}:${port}`));
    expect(stdout).toContain(
      `${web.container.id} (${web.ipv4} on h1) → ${db.container.id} (${db.ipv4} on h2)`,
    );
    expect(stdout).toMatch(/^✓ h1 +name +db\.service\.consul is /m);
    expect(stdout).toMatch(/^✓ h1 +fdb +[\da-f:]{17} dev heddle0 dst /m);
    expect(stdout).toMatch(/^✓ h2 +route +10\.90\.\S+ via /m);
    expect(stdout).toMatch(/^✓ h1 +probe +TCP port 5432 .* answers after /m);
    expect(stdout.trimEnd()).toMatch(/The connection works\.$/);
    expect(stdout).not.toMatch(/^[✗!]/m);
    expect(status).toBe(0);
  });

  test("is the same from a node that has neither end, and between nodes", async () => {
    const back = await trace(db.ipv4, web.ipv4);
    expect(back).toMatchObject({ from: { node: "h2" }, to: { container: web.container.id } });
    expect(back.broken).toBeUndefined();
    expect((await trace("h1", "h2")).broken).toBeUndefined();
  });

  test("follows a published port of a node to its container", async () => {
    const runtime = cluster.cniWith(h2, {
      type: "heddle",
      network: "demo",
      capabilities: { portMappings: true },
    });
    const container = cluster.container(h2);
    const portMappings = [{ hostPort: 8088, containerPort: port, protocol: "tcp" }];
    const { ips = [] } = await runtime.add({ ...container.attachment, capabilityArgs: { portMappings } });
    container.serveHttp(port, files);
    const [address = ""] = (ips[0]?.address ?? "").split("/");
    await works("h2:8088");
    const { hops } = await trace(web.container.id, "h2:8088");
    expect(hops).toContainEqual(
      expect.objectContaining({
        node: "h2",
        hop: "nat",
        text: `port 8088 leads to container port ${address}:${port}`,
      }),
    );
  });
});

describe("the first broken hop is named when", () => {
  const own = () => web.container;
  const checks = (path: string) => cluster.http(h2, "PUT", `/v1/agent/check/${path}/db-alive`);
  const mtuOf = (host: Host, bytes: number) => host.run(["ip", "link", "set", "eth0", "mtu", `${bytes}`]);

  test("the container has lost its routes", async () => {
    const routes = own().run(["ip", "route", "show"]).trim().split("\n").toReversed();
    own().run(["ip", "route", "flush", "table", "main"]);
    await names({ hop: "interface", text: "missing container: route " });
    for (const route of routes) own().run(["ip", "route", "add", ...route.split(/\s+/).filter(Boolean)]);
    await works();
  });

  test("the name does not exist", () =>
    names({ hop: "name", text: "there is no such name", to: () => "nobody.service.consul" }));

  test("the only instance of the service is unhealthy", async () => {
    await checks("fail");
    const { to, hops } = await names({ hop: "health", text: 'check "alive" is critical', to: () => service });
    expect(to).toMatchObject({ address: db.ipv4 });
    expect(hops.find(({ hop }) => hop === "probe")).toMatchObject({ state: "passed" });
    await checks("pass");
    await works(service);
  });

  test("a policy separates the networks", async () => {
    cluster.fabric.ask(h2, "network", "create", "vault", "--pool", "10.91.0.0/24", "--policy", "internal");
    const container = cluster.container(h2);
    const { ips = [] } = await cluster
      .cniWith(h2, { type: "heddle", network: "vault" })
      .add(container.attachment);
    const to = () => ips[0]?.address.split("/")[0] ?? "";
    await names({ hop: "policy", text: "containers of demo do not reach those of vault", to });
  });

  test("a network policy on the node of the receiver closes a container", async () => {
    const container = cluster.container(h2);
    const ip = ipv4Of(await cluster.cni(h2).add({ ...container.attachment, args: "app=safe" }));
    await works(ip);
    const file = join(files, "policy.yaml");
    writeFileSync(
      file,
      JSON.stringify({
        apiVersion: "networking.k8s.io/v1",
        kind: "NetworkPolicy",
        metadata: { name: "safe", namespace: "demo" },
        spec: { podSelector: { matchLabels: { app: "safe" } }, policyTypes: ["Ingress"] },
      }),
    );
    cluster.fabric.ask(h1, "policy", "apply", file);
    await names({ hop: "policy", node: "h2", text: "demo/safe", to: () => ip });
    cluster.fabric.ask(h1, "policy", "rm", "demo/safe");
    await works(ip);
  });

  test("a policy admits the address of a node, but not the source of its route", async () => {
    const from = async (peer: object) => {
      restrictIngress({ from: [peer] });
      await allApplied(h2);
      expect(h2.run(["nft", "list", "ruleset"])).toContain("demo/db");
    };
    await from({ ipBlock: { cidr: `${h1.address}/32` } });
    const source = /src (\S+)/.exec(h1.run(["ip", "route", "get", db.ipv4]))?.[1];
    const refused = await trace("h1", `${db.ipv4}:${port}`);
    expect(refused.from).toMatchObject({ kind: "node", address: source });
    expect(refused.broken).toMatchObject({
      hop: "policy",
      text: `no ingress rule allows ${source}; ${db.ipv4} is selected by demo/db`,
      cure: expect.stringContaining("heddle.io/nodes"),
    });
    const namespaceSelector = { matchLabels: { "heddle.io/nodes": "true" } };
    const hop = async (sender: string, name: string) =>
      (await trace(sender, `${db.ipv4}:${port}`)).hops.findLast((each) => each.hop === name)?.state;
    await from({ namespaceSelector });
    await waitFor("nodes to be admitted", async () => (await hop("h1", "probe")) === "passed");
    expect(await hop("h1", "policy")).toBe("passed");
    expect(await hop(web.container.id, "probe")).toBe("failed");
    await from({ namespaceSelector, podSelector: { matchLabels: { "kubernetes.io/hostname": "h3" } } });
    await waitFor("h1 to be refused", async () => (await hop("h1", "probe")) === "failed");
    cluster.fabric.ask(h1, "policy", "rm", "demo/db");
    await works();
  });

  test("no node has the address", () =>
    names({ hop: "path", text: "no node has the address", to: () => "10.90.200.200" }));

  test("another program's rule leads elsewhere", async () => {
    const rule = ["to", db.ipv4, "table", "99", "priority", "1"];
    h1.run(["ip", "route", "add", "default", "via", "10.77.1.1", "table", "99"]);
    h1.run(["ip", "rule", "add", ...rule]);
    await names({ hop: "route", text: "another program sends packets to" });
    h1.run(["ip", "rule", "del", ...rule]);
    await works();
  });

  test("the agent leaves the block to another program's route", async () => {
    const route = [`${db.ipv4}/32`, "via", "10.77.1.1", "dev", "eth0"];
    h1.run(["ip", "route", "add", ...route]);
    await names({ hop: "path", text: `of node h2 overlaps the route to ${db.ipv4}/32 by eth0` });
    h1.run(["ip", "route", "del", ...route]);
    await works();
  });

  test("another program removes the route, the neighbour or the FDB entry, on either node", async () => {
    const { hops } = await trace(web.container.id, db.ipv4);
    const entries = { route: "ip route", neighbour: "ip neigh", fdb: "bridge fdb" };
    const monitors = { route: "ip monitor route", neighbour: "ip monitor neigh", fdb: "bridge monitor fdb" };
    for (const host of [h1, h2])
      for (const hop of ["route", "neighbour", "fdb"] as const) {
        const { text = "" } = hops.find((each) => each.node === host.name && each.hop === hop) ?? {};
        // For example "10.90.0.64/26 via …", "IP dev heddle0 lladdr …", "MAC dev heddle0 dst IP".
        const [key = "", rest = ""] = text.split(" ");
        const device = rest === "via" ? "" : " dev heddle0";
        const remove = `${entries[hop]} del ${key}${device} 2>/dev/null`;
        await withRival(host, remove, monitors[hop], () =>
          names({ hop, node: host.name, text: `Linux lacks "${text}"` }),
        );
        await works();
      }
  });

  test("the uplink carries less than the container sends", async () => {
    mtuOf(h1, 1400);
    await names({ hop: "mtu", text: "1450 bytes, but the path carries 1350" });
    mtuOf(h1, 1500);
    await works();
  });

  test("a switch between the nodes drops large packets", async () => {
    const port1 = ["ip", "link", "set", "p-h1", "mtu"];
    cluster.lab.router.run([...port1, "1300"]);
    await names({ hop: "size", text: "packets of 1450 bytes do not arrive" });
    cluster.lab.router.run([...port1, "1500"]);
    // Linux remembers the smaller MTU for 10 minutes.
    for (const host of [h1, h2]) host.run(["ip", "route", "flush", "cache"]);
    await works();
  });

  test("a switch drops large packets, and a policy drops pings", async () => {
    const to = () => `${db.ipv4}:${port}`;
    restrictIngress({ ports: [{ port }] });
    const { stdout } = await waitFor("pings to be dropped", async () => {
      const result = await h1.runAsync(h1.heddle("trace", web.container.id, to()));
      return /^! h1 +size /m.test(result.stdout) ? result : undefined;
    });
    expect(stdout).toMatch(
      /1500 bytes pass between the nodes\n\nThe connection opens, and small packets pass\.\nNot checked: size on h1/,
    );
    const port1 = ["ip", "link", "set", "p-h1", "mtu"];
    cluster.lab.router.run([...port1, "1480"]);
    await names({ hop: "size", text: "packets of 1500 bytes do not pass between the nodes", to });
    cluster.lab.router.run([...port1, "1500"]);
    for (const host of [h1, h2]) host.run(["ip", "route", "flush", "cache"]);
    cluster.fabric.ask(h1, "policy", "rm", "demo/db");
    await works(db.ipv4);
  });

  test("a firewall of the other node drops the packets", async () => {
    h2.run(["nft", "add table inet office"]);
    h2.run(["nft", "add chain inet office guard { type filter hook forward priority 0 ; }"]);
    h2.run(["nft", `add rule inet office guard tcp dport ${port} drop`]);
    const { broken } = await names({
      hop: "firewall",
      node: "h2",
      to: () => service,
      text: "chain guard of table inet office drops",
    });
    // The fix is a command that works.
    h2.run(["sh", "-c", /`(nft [^`]+)`/.exec(broken?.cure ?? "")?.[1] ?? "false"]);
    await works();
    h2.run(["nft", "delete table inet office"]);
  });

  test("the container itself drops packets", async () => {
    db.container.run(["nft", "add table inet own"]);
    db.container.run([
      "nft",
      "add chain inet own input { type filter hook input priority 0 ; policy drop ; }",
    ]);
    await names({ hop: "container", node: "h2", text: "does not answer its own node" });
    db.container.run(["nft", "delete table inet own"]);
    await works();
  });

  test("one of several instances fails", async () => {
    const instances = { "api-1": db.ipv4, "api-2": web.ipv4 };
    for (const [ID, Address] of Object.entries(instances))
      await cluster.registered(h2, { ID, Name: "api", Address, Port: port });
    await cluster.resolves("api.service.consul", Object.values(instances));
    const { to, broken, hops } = await trace(db.ipv4, "api.service.consul");
    expect(to).toMatchObject({ address: web.ipv4 });
    expect(broken).toMatchObject({ hop: "probe", text: expect.stringContaining("refuses connections") });
    expect(hops.at(-1)).toMatchObject({ hop: "instances", text: `1 of 2 instances fail: ${web.ipv4} on h1` });
  });

  test("a source rule drops packets whose source another program has changed", async () => {
    const nat = (source: string) =>
      `table ip own { chain out { type nat hook postrouting priority 0; ip daddr ${db.ipv4} snat to ${source}; }; }`;
    own().run(["nft", nat("10.90.250.9")]);
    await names({ hop: "sources", text: 'the source rule "forged" dropped 3 packets' });
    expect((await trace(web.ipv4, db.ipv4, h2)).broken).toMatchObject({ hop: "sources", node: "h1" });
    own().run(["nft", "delete table ip own"]);
    h1.run(["nft", nat((await cluster.attach(h2)).ipv4)]);
    await names({ hop: "sources", node: "h2", text: '"returned"', to: () => `${db.ipv4}:${port}` });
    h1.run(["nft", "delete table ip own"]);
    await works();
  });

  test("nothing listens on the port", () =>
    names({ hop: "probe", text: "refuses connections", to: () => `${db.ipv4}:81` }));

  test("the container was stopped, and when it was removed", async () => {
    const { container, ipv4 } = await cluster.attach(h2);
    await works(ipv4);
    await container.dispose();
    await names({ hop: "interface", node: "h2", text: "does not run", to: () => ipv4 });
    await cluster.cni(h2).del({ ...container.attachment, netns: "" });
    await names({ hop: "interface", node: "h2", text: "no container of this node has", to: () => ipv4 });
  });

  test("the other node is cut off", async () => {
    cluster.lab.cable(h2, false);
    await names({ hop: "underlay", text: `node h2 does not answer at ${h2.address}` });
    await waitFor(
      "h2 to mark its view",
      async () => (await trace(db.ipv4, db.ipv4, h2)).hops[0]?.hop === "server",
    );
    await expect(trace("10.90.200.200", db.ipv4, h2)).rejects.toThrow("has no connection to a server");
    cluster.lab.cable(h2, true);
    await works();
  });

  test("but a stopped agent is only a warning while packets pass", async () => {
    await cluster.fabric.agent(h2).killHard();
    const { broken, hops } = await trace(web.container.id, db.ipv4);
    expect(broken).toBeUndefined();
    expect(hops).toContainEqual(expect.objectContaining({ node: "h2", hop: "agent", state: "warning" }));
    await cluster.startAgent(h2);
    await works();
  });
});

describe("a probe of the sender's own host or of the outside", () => {
  const probeOf = ({ hops }: Trace) => hops.find(({ hop }) => hop === "probe");

  test("is not sent for another node, and the request is logged", async () => {
    const ownPoolAddress = /src (\S+)/.exec(h2.run(["ip", "route", "get", web.ipv4]))?.[1];
    for (const [from, to] of [
      ["h2", "127.0.0.1"],
      ["h2", "h2"],
      ["h2", ownPoolAddress],
      ["h2", "10.77.1.1"],
      [db.ipv4, "127.0.0.1"],
    ] as const)
      expect(probeOf(await trace(from, `${to}:${port}`)), to).toMatchObject({
        state: "warning",
        unchecked: true,
      });
    await expect
      .poll(() => cluster.fabric.agent(h2).stderr)
      .toMatch(/"to":"127.0.0.1","port":5432,"askedBy":"h1"/);
  });

  test("is sent for root on that node", async () => {
    expect(probeOf(await trace(db.ipv4, "10.77.1.1", h2))).toMatchObject({ state: "passed" });
  });
});

describe("bad input", () => {
  test.each([
    [["nobody", "10.90.0.1"], 4, "no local container, node or DNS record has this name"],
    [["192.0.2.1", "10.90.0.1"], 4, "no node of the fabric has the address 192.0.2.1"],
    [["h1", "db:0"], 2, "expected TO or TO:PORT"],
    [["h1", "db:http"], 2, "expected TO or TO:PORT"],
    [["h1"], 2, "missing required argument"],
  ])("%j is refused with the cause", (args, status, text) => {
    const refused = h1.tryRun(h1.heddle("trace", ...args));
    expect(refused.stderr).toContain(text);
    expect(refused.status).toBe(status);
  });
});
