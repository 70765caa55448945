/** The paths into a node with real agents, and the node's tables as others see them. sources.test.ts walks the source table. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { waitFor } from "../lab/command.ts";
import { withoutRecords } from "../lab/host.ts";
import { port, SourceLab } from "../lab/source-lab.ts";
import { bySegment, byVxlan } from "../lab/source-walk.ts";

let lab: SourceLab;

beforeAll(async () => {
  lab = await SourceLab.open();
});
afterAll(() => lab?.dispose());

describe.each([4, 6] as const)("a layer-2 network, with IPv%d,", (family) => {
  const ipv = `ipv${family}`;

  test("carries the announcement of a floating address to the clients on other nodes", async () => {
    const { far, near, target, unclaimed } = await lab.network("bridge");
    const floating = unclaimed[family].replace(/\d$/, "7");
    const address = [`${floating}/${family === 4 ? 17 : 64}`, "dev", "eth0"];
    const macAtClient = () =>
      /lladdr (\S+)/.exec(near.container.run(["ip", "neighbour", "show", floating]))?.[1];
    target.container.run(["ip", "address", "add", ...address]);
    await lab.arrives({ from: near, to: floating, port });
    const before = macAtClient();
    target.container.run(["ip", "address", "del", ...address]);
    far.container.run(["ip", "address", "add", ...address, ...(family === 6 ? ["nodad"] : [])]);
    // The client sends nothing, so only an announcement changes its entry. Linux announces when a MAC is set.
    const mac = /ether (\S+)/.exec(far.container.run(["ip", "link", "show", "eth0"]))?.[1] ?? "";
    expect(before).not.toBe(mac);
    await waitFor("the client to learn the new owner", () => {
      if (family === 4)
        far.container.tryRun(["busybox", "arping", "-U", "-c1", "-w1", "-I", "eth0", floating]);
      else far.container.run(["ip", "link", "set", "eth0", "address", mac]);
      return macAtClient() === mac;
    });
    far.container.run(["ip", "address", "del", ...address]);
  });

  test("publishes ports on loopback", async () => {
    const { publishedPort } = await lab.network("bridge");
    // With br_netfilter, Linux translates the reply before it checks for ::1, and then drops it.
    const setFilter = (value: number) =>
      lab.h2.run(["sysctl", "-qw", `net.bridge.bridge-nf-call-ip6tables=${value}`]);
    setFilter(0);
    onTestFinished(() => void setFilter(1));
    await lab.isAnswered({ from: lab.h2, to: family === 4 ? "127.0.0.1" : "::1", port: publishedPort });
  });

  test("gets no redirect for a service address", async () => {
    const { near } = await lab.network("bridge");
    const { target } = await lab.network("vxlan");
    near.container.run(["sysctl", "-qw", `net.${ipv}.conf.eth0.accept_redirects=1`]);
    await lab.isAnswered({ from: near, to: await lab.service(target[family], port), port });
    await lab.isAnswered({ from: near, to: target[family], port });
    const counter = family === 4 ? "IcmpInRedirects" : "Icmp6InRedirects";
    expect(near.container.run(["nstat", "-asz", counter])).toMatch(new RegExp(`${counter} +0 `));
  });
});

test("only a container's own node answers ARP for the gateway", async () => {
  const { near } = await lab.network("bridge");
  const answers = near.container.run(["busybox", "arping", "-b", "-c2", "-I", "eth0", "169.254.1.1"]);
  const macs = [...answers.matchAll(/\[(\S+)\]/g)].map(([, mac]) => mac);
  expect(new Set(macs).size).toBe(1);
  expect(lab.h2.run(["ip", "link", "show", "type", "bridge"])).toContain(macs[0]);
});

test.each([4789, 51_873, 7272, 7274])(
  "a container cannot publish the node's UDP port %d",
  async (hostPort) => {
    await expect(lab.attach(lab.h2, "open-auto", hostPort)).rejects.toThrow(/in use by the node's tunnels/);
  },
);

test("a container that publishes port 53 does not get the DNS queries of the others", async () => {
  await lab.attach(lab.h2, "open-vxlan", 53);
  await lab.isAnswered({ from: lab.beside, to: lab.h2.address, port: 53 });
  const { near } = await lab.network("auto");
  expect(near.container.run(["dig", "+short", "@169.254.1.1", "h2.node.consul"])).toContain(lab.h2.address);
});

test("no tunnel carries the address of a node's own layer-2 container once its network has a policy", async () => {
  const { target } = await lab.network("bridge");
  applyPolicy("open-bridge", "web");
  onTestFinished(() => void lab.cluster.fabric.ask(lab.h1, "policy", "rm", "open-bridge/closed"));
  await waitFor("the policy", () => lab.h2.run(["nft", "list", "ruleset"]).includes("open-bridge/closed"));
  for (const ip of [target[4], target[6]])
    for (const by of [byVxlan, bySegment]) await lab.isDropped("returned", by(lab, ip, ip));
});

describe("a ruleset that an administrator saved", () => {
  const file = () => join(lab.cluster.lab.directory, "saved.nft");
  const tables = [
    "inet heddle",
    "bridge heddle",
    "inet heddle_policy",
    "bridge heddle_policy",
    "inet heddle_services",
  ];
  /** Sorted, because the order of tables, chains and elements depends on their history. */
  const words = () =>
    withoutRecords(lab.h2.run(["nft", "--stateless", "list", "ruleset"]))
      .split(/[\s,]+/)
      .sort()
      .join(" ");

  test("loads on a host without Heddle, with all of Heddle's tables", async () => {
    for (const name of ["open-bridge", "open-auto"]) applyPolicy(name, "web");
    await lab.service((await lab.network("auto")).target[4], port);
    const hasAll = (listed: string) => tables.every((table) => listed.includes(`table ${table} {`));
    await refuseOwnPacket();
    const saved = await waitFor("all tables", () => {
      const listed = lab.h2.run(["nft", "list", "ruleset"]);
      return hasAll(listed) && listed.includes("open-auto/closed") ? listed : undefined;
    });
    writeFileSync(file(), `flush ruleset\n${saved}`);
    lab.beside.run(["nft", "-f", file()]);
    expect(hasAll(lab.beside.run(["nft", "list", "ruleset"]))).toBe(true);
  });

  test("is replaced by the agent when it is outdated, also at a boot", async () => {
    for (const name of ["open-bridge", "open-auto"])
      lab.cluster.fabric.ask(lab.h1, "policy", "rm", `${name}/closed`);
    const { far, target } = await lab.network("direct", "bare");
    await waitFor("the policies to go", () => !words().includes("heddle_policy"));
    const isCurrent = () => !words().includes("heddle_policy") && words().includes(target[4]);
    const service = await lab.service(far[4], port);
    for (const isBoot of [false, true]) {
      if (isBoot) await lab.cluster.fabric.agent(lab.h2).killHard();
      lab.h2.run(["nft", "-f", file()]);
      if (isBoot) await lab.cluster.startAgent(lab.h2);
      await waitFor("the current tables", isCurrent);
      await lab.isAnswered({ from: target, to: service, port });
    }
  });
});

/** A packet of the node itself has no input link, and its sample is in the ruleset for some seconds. */
async function refuseOwnPacket(): Promise<void> {
  const to = (await lab.network("wireguard")).unclaimed[4];
  const route = [to, "dev", "side"];
  lab.h2.run(["ip", "route", "add", ...route]);
  onTestFinished(() => void lab.h2.run(["ip", "route", "del", ...route]));
  await waitFor("the refused packet among the flows", () => {
    lab.h2.tryRun(["ping", "-c1", "-W0.1", to]);
    return JSON.stringify(lab.cluster.fabric.ask(lab.h2, "flows", "--dropped")).includes(`"${to}"`);
  });
}

function applyPolicy(name: string, app: string): void {
  const from = [{ podSelector: { matchLabels: { app } } }, { ipBlock: { cidr: "192.0.2.0/24" } }];
  const spec = { podSelector: {}, ingress: [{ from, ports: [{ port: 80 }] }], egress: [{ to: from }] };
  const metadata = { name: "closed", namespace: name };
  const policy = join(lab.cluster.lab.directory, "policy.json");
  writeFileSync(
    policy,
    JSON.stringify({ apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec }),
  );
  lab.cluster.fabric.ask(lab.h1, "policy", "apply", policy);
}
