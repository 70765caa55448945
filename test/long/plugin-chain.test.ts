/**
 * The reference plugins of Debian chained behind Heddle, and with Heddle as their IPAM. With HEDDLE_TEST_CNITOOL=PATH also cnitool, the
 * command line of the reference library (go install github.com/containernetworking/cni/cnitool@latest).
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { CniRuntime, PluginConf } from "../lab/cni-runtime.ts";
import { waitFor } from "../lab/command.ts";
import type { Container } from "../lab/container.ts";
import type { Host } from "../lab/host.ts";
import { ipv4Of, TestCluster } from "../lab/test-cluster.ts";

const debian = "/usr/lib/cni";
const heddle: PluginConf = { type: "heddle", network: "demo" };

let cluster: TestCluster;
let h1: Host;
let outside: Host;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 } });
  h1 = cluster.host("h1");
  outside = cluster.host("h2");
  cluster.fabric.ask(h1, "network", "create", "blue", "--pool", "10.94.0.0/24");
});
afterAll(() => cluster?.dispose());

const chain = (...plugins: readonly PluginConf[]): CniRuntime =>
  cluster.cniWith(h1, { cniVersion: "1.0.0", name: "demo", plugins }, [debian]);

/** Whether the host and a container reach each other. */
function talks(container: Container, ip: string): readonly boolean[] {
  return [
    h1.tryRun(["ping", "-c1", "-W3", ip]).status === 0,
    container.tryRun(["ping", "-c1", "-W3", "-I", ip, outside.address]).status === 0,
  ];
}

describe("behind Heddle", () => {
  test.each<[string, PluginConf, (container: Container) => string, string]>([
    [
      "tuning with a MAC",
      { type: "tuning", mac: "02:aa:bb:cc:dd:01" },
      (container) => container.run(["ip", "link", "show", "eth0"]),
      "02:aa:bb:cc:dd:01",
    ],
    [
      "tuning with an MTU",
      { type: "tuning", mtu: 1380 },
      (container) => container.run(["ip", "link", "show", "eth0"]),
      "mtu 1380",
    ],
    ["sbr", { type: "sbr" }, (container) => container.run(["ip", "rule"]), "lookup 100"],
    [
      "bandwidth",
      { type: "bandwidth", ingressRate: 100_000_000, ingressBurst: 1_000_000, egressRate: 0, egressBurst: 0 },
      () => h1.run(["tc", "qdisc"]),
      "tbf",
    ],
    ["firewall", { type: "firewall" }, () => h1.run(["iptables", "-S"]), "CNI-FORWARD"],
  ])(
    "%s does its work, the container has connectivity and CHECK passes",
    async (_, plugin, observe, sign) => {
      const runtime = chain(heddle, plugin);
      const container = cluster.container(h1);
      const ip = ipv4Of(await runtime.add(container.attachment));
      expect(observe(container)).toContain(sign);
      expect(talks(container, ip)).toEqual([true, true]);
      await runtime.check(container.attachment);
      await runtime.del(container.attachment);
    },
  );

  test("portmap publishes a port that Heddle publishes as well", async () => {
    const capabilities = { portMappings: true };
    const runtime = chain({ ...heddle, capabilities }, { type: "portmap", capabilities });
    const container = cluster.container(h1);
    const portMappings = [{ hostPort: 8088, containerPort: 80, protocol: "tcp" }];
    await runtime.add({ ...container.attachment, capabilityArgs: { portMappings } });
    container.serveHttp(80, h1.confDir);
    const url = `http://${h1.address}:8088/10-heddle.conflist`;
    const answer = await waitFor("the published port to answer", () => {
      const { status, stdout } = outside.tryRun(["curl", "-sS", "--max-time", "5", url]);
      return status === 0 ? stdout : undefined;
    });
    expect(answer).toContain('"heddle"');
    await runtime.del({ ...container.attachment, capabilityArgs: { portMappings } });
  });
});

describe("with Heddle as IPAM", () => {
  test("the source rules accept the pool when ADD returns, before the other plugin has a route", async () => {
    const ipam = { type: "heddle", network: "blue" };
    const config = JSON.stringify({ cniVersion: "1.0.0", name: "demo", type: "bridge", ipam });
    const variables = { CNI_CONTAINERID: "c1", CNI_NETNS: cluster.container(h1).netns, CNI_IFNAME: "eth0" };
    const call = (CNI_COMMAND: string) => chain(heddle).run("heddle", { ...variables, CNI_COMMAND }, config);
    const sharedPools = () => h1.run(["nft", "list", "set", "inet", "heddle", "shared4"]);
    for (let round = 0; round < 2; round++) {
      expect(await call("ADD")).toMatchObject({ status: 0 });
      expect(sharedPools()).toContain("10.94.0.0/24");
      expect(await call("DEL")).toMatchObject({ status: 0 });
      await expect.poll(sharedPools).not.toContain("10.94.0.0/24");
    }
  });

  test.each<PluginConf>([
    { type: "bridge", bridge: "br-chain", isDefaultGateway: true, ipMasq: true },
    { type: "ptp", ipMasq: true },
  ])("$type reaches the outside, and the node reports no problem", async (plugin) => {
    const runtime = chain({ ...plugin, ipam: { type: "heddle", network: "blue" } });
    const container = cluster.container(h1);
    const ip = ipv4Of(await runtime.add(container.attachment));
    expect(talks(container, ip)).toEqual([true, true]);
    expect(cluster.fabric.component(h1, "overlay")).toMatchObject({ state: "ok" });
    await runtime.check(container.attachment);
    await runtime.del(container.attachment);
  });
});

test("another plugin can use the interface's name as soon as DEL has returned", async () => {
  const container = cluster.container(h1);
  const first = chain(heddle);
  const second = chain({ type: "ptp", ipam: { type: "heddle", network: "blue" } });
  for (let round = 0; round < 3; round++) {
    await first.add(container.attachment);
    await first.del(container.attachment);
    await second.add(container.attachment);
    await second.del(container.attachment);
  }
  expect(container.run(["ip", "-o", "link"])).not.toContain("eth0");
});

const cnitool = process.env["HEDDLE_TEST_CNITOOL"];
if (cnitool !== undefined) {
  test("cnitool adds, checks and deletes a container", () => {
    const container = cluster.container(h1);
    const list = { cniVersion: "1.1.0", name: "tool", plugins: [heddle] };
    writeFileSync(join(h1.confDir, "90-tool.conflist"), JSON.stringify(list));
    const env = { CNI_PATH: `${h1.binDir}:${debian}`, NETCONFPATH: h1.confDir };
    for (const command of ["status", "add", "check", "del"])
      expect([command, h1.tryRun([cnitool, command, "tool", container.netns], { env })]).toMatchObject([
        command,
        { status: 0 },
      ]);
    expect(container.run(["ip", "-o", "link"])).not.toContain("eth0");
  });
}
