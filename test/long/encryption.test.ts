/**
 * A new fabric at five sites, which nobody has asked to encrypt. The tests build on each other.
 *
 * h1 has the server and is a relay. c1 and t1 have the same private address in two clouds, and c2 is beside c1. The office
 * has two subnets, and no public address.
 */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { allApplied } from "../lab/barrier.ts";
import { waitFor } from "../lab/command.ts";
import { DistantLab, sites } from "../lab/distant-lab.ts";
import { AnyRelayFabric } from "../lab/fabric.ts";
import { fastPathAttached } from "../lab/fast-path.ts";
import type { Host } from "../lab/host.ts";
import {
  abuse,
  answers,
  blockWireguard,
  countVxlan,
  keepPinging,
  loseTunnels,
  pathBecomes,
  pathOf,
  settleMs,
  statusSays,
  talk,
} from "../lab/site-traffic.ts";
import { addressesOf, type Member, TestCluster } from "../lab/test-cluster.ts";

const lab = new DistantLab({ roundTripMs: 40 });
const vxlanSeen = countVxlan(lab);
const members = new Map<Host, Member>();
let cluster: TestCluster;
let h1: Host, p1: Host, c1: Host, c2: Host, t1: Host, o1: Host, o2: Host;

function optionsOf({ name, publicAddress }: Host): string[] {
  return [
    "--wireguard-go",
    "--no-docker",
    ...(publicAddress ? ["--public-address", publicAddress] : []),
    ...(name === "h1" ? ["--relay"] : []),
    ...(name === "p1" ? ["--fast-path"] : []),
  ];
}

/** Moves the host into a subnet that only the gateway knows, in another private range. */
function moveToSecondSubnet(host: Host): void {
  lab.gatewayOf(host).run(["ip", "address", "add", "10.20.0.1/24", "dev", "lan"]);
  lab.renumber(host, "10.20.0.11");
}

beforeAll(async () => {
  const { hosting, hosting2, cloud, twin, office } = sites;
  const hosts = { h1: hosting, p1: hosting2, c1: cloud, c2: cloud, t1: twin, o1: office, o2: office };
  const agent = (host: Host) => {
    if (host.name === "o2" && host.address !== "10.20.0.11") moveToSecondSubnet(host);
    return optionsOf(host);
  };
  cluster = await TestCluster.openWith({ lab, hosts, agent }, (first) => new AnyRelayFabric(first));
  [h1, p1, c1, c2, t1, o1, o2] = cluster.hosts as [Host, Host, Host, Host, Host, Host, Host];
  for (const host of cluster.hosts) members.set(host, await cluster.attach(host, `app=${host.name}`));
}, 3 * settleMs);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));
afterAll(() => cluster.dispose());

function on(host: Host): Member {
  return members.get(host) ?? expect.unreachable();
}

describe("a new fabric at several sites", { timeout: 4 * settleMs }, () => {
  test("connects all containers, and sends neither VXLAN nor a private address into the Internet", async () => {
    const all = [...members.values()];
    await Promise.all(all.flatMap((from, i) => all.slice(i + 1).map((to) => talk(from, to))));
    await fastPathAttached(p1);
    await pathBecomes(h1, p1, "wireguard");
    await pathBecomes(c1, t1, "wireguard");
    expect(cluster.fabric.ask(t1, "encryption")).toEqual({ setting: "on", earlierNodes: [] });
    expect(cluster.fabric.component(p1, "encryption")).toMatchObject({ state: "ok", details: { plain: [] } });
    expect(pathOf(h1, p1)?.reason).toContain("VXLAN between public addresses would be readable");
    expect(vxlanSeen().all).toBe(0);
    expect(abuse(lab, cluster.hosts)).toEqual([]);
  });

  test("keeps the fast paths of a common link and of a routed private network", async () => {
    await pathBecomes(c1, c2, "direct");
    await pathBecomes(o1, o2, "vxlan");
    await talk(on(o1), on(o2));
  });

  test("applies policies to the encrypted paths", async () => {
    const from = [{ podSelector: { matchLabels: { app: "c1" } } }];
    cluster.fabric.applyPolicy("only-c1", {
      podSelector: { matchLabels: { app: "p1" } },
      ingress: [{ from }],
    });
    await allApplied(h1);
    await talk(on(c1), on(p1));
    for (const address of addressesOf(on(p1).result)) expect(await answers(on(t1), address)).toBe(false);
    cluster.fabric.ask(h1, "policy", "rm", "demo/only-c1");
    await talk(on(t1), on(p1));
  });

  test.each([
    ["a machine beside it", () => [lab.gatewayOf(c2), c2] as const],
    ["a machine on the Internet", () => [lab.router, p1] as const],
    ["a node that uses WireGuard", () => [h1, p1] as const],
  ])("closes the VXLAN port to %s, but not for the VNI of another program", async (_title, ends) => {
    const [from, to] = ends();
    const refused = () => {
      const chain = to.run(["nft", "list chain inet heddle vxlan_senders"]);
      return Number(/counter packets (\d+) bytes \d+ meta mark/.exec(chain)?.[1]);
    };
    const send = (vni: string) =>
      from.run(["bash", "-c", `printf '\\x08\\0\\0\\0\\0${vni}\\0%050d' 0 > /dev/udp/${to.address}/4789`]);
    const before = refused();
    send("\\x00\\x01");
    send("\\x1c\\x68");
    await waitFor("the refusal", () => refused() > before);
    expect(refused()).toBe(before + 1);
  });

  test("does not ask to open the VXLAN port of a node that accepts no VXLAN", () => {
    const findings = (host: Host) => {
      const drop = "chain input { type filter hook input priority 0; udp dport 4789 drop; }";
      host.run(["nft", `table inet closed { ${drop}; }`]);
      const { stdout } = host.tryRun(host.heddle("doctor", "--data-dir", host.dataDir));
      host.run(["nft", "delete table inet closed"]);
      return stdout;
    };
    expect(findings(p1)).not.toContain("udp dport 4789 accept");
    expect(findings(c2)).toContain("udp dport 4789 accept");
  });

  test("uses a relay or fails while WireGuard is blocked, also after a reboot, and names the port", async () => {
    const seen = countVxlan(lab);
    const ports = `open UDP port 51872 of p1 (${p1.publicAddress}) and UDP port 51872 of t1 (${t1.publicAddress})`;
    const open = blockWireguard(lab, p1, t1);
    await pathBecomes(p1, t1, "relay");
    await talk(on(p1), on(t1));
    await statusSays(p1, "encryption", ports);

    cluster.fabric.ask(h1, "node", "relays", "--none");
    await loseTunnels(cluster, p1);
    await cluster.startAgent(p1);
    await statusSays(p1, "paths", ports);
    expect(await answers(on(p1), on(t1).ipv4)).toBe(false);
    open();
    await talk(on(p1), on(t1));
    cluster.fabric.ask(h1, "node", "relays", "--any");
    expect(seen().all).toBe(0);
    expect(abuse(lab, cluster.hosts)).toEqual([]);
  });

  test("carries a layer-2 network between public addresses only while encryption is off", async () => {
    cluster.fabric.ask(h1, "network", "create", "lan", "--pool", "10.92.0.0/16", "--backend", "bridge");
    const attach = async (host: Host) => {
      const [installed] = cluster.cni(host).list.plugins;
      const runtime = cluster.cniWith(host, { ...installed, type: "heddle", network: "lan" });
      const container = cluster.container(host);
      const result = await runtime.add(container.attachment);
      return { host, container, result, ipv4: addressesOf(result)[0] ?? "", runtime };
    };
    const seen = countVxlan(lab);
    const a = await attach(h1);
    const b = await attach(p1);
    await statusSays(h1, "overlay", "accept plain text with `heddle encryption off`");
    expect(await answers(a, b.ipv4)).toBe(false);
    expect(seen().all).toBe(0);
    cluster.fabric.ask(h1, "encryption", "off", "--yes");
    await talk(a, b);
    cluster.fabric.ask(h1, "encryption", "on");
    for (const { runtime, container } of [a, b]) await runtime.del(container.attachment);
    cluster.fabric.ask(h1, "network", "rm", "lan", "--force");
    await waitFor("the status", () => cluster.fabric.component(h1, "encryption")?.state === "ok");
  });

  test("loses no packet when encryption is turned off and on again", async () => {
    await talk(on(h1), on(p1));
    const stop = await keepPinging(on(h1), on(p1));
    cluster.fabric.ask(c1, "encryption", "off", "--yes");
    await pathBecomes(h1, p1, "vxlan");
    expect(await statusSays(h1, "encryption", "not encrypted to p1")).not.toContain("heddle encryption on");
    // The nodes of the clouds now probe VXLAN from their public addresses.
    const rules = () => h1.run(["nft", "list", "chain", "inet", "heddle", "vxlan_senders"]);
    await waitFor("a probe", () => /@th,416,16 \S+ counter packets [1-9]/.test(rules()), settleMs);
    const refused = JSON.stringify(cluster.fabric.ask(h1, "flows", "--dropped", "--port", "4789"));
    for (const { publicAddress } of [c1, c2, t1]) expect(refused).not.toContain(`"${publicAddress}"`);
    cluster.fabric.ask(c1, "encryption", "on");
    await pathBecomes(h1, p1, "wireguard");
    await waitFor("the status", () => cluster.fabric.component(h1, "encryption")?.state === "ok");
    expect(await stop()).toEqual([]);
    expect(abuse(lab, cluster.hosts)).toEqual([]);
  });

  test("changes no path, and calls none failing, with 250 ms and 5 % loss", async () => {
    for (const host of cluster.hosts)
      await waitFor("all paths", () => cluster.fabric.component(host, "paths")?.state === "ok", settleMs);
    const changes = () =>
      cluster.hosts.flatMap((host) =>
        cluster.fabric
          .agent(host)
          .stderr.split("\n")
          .filter((line) => /is silent|loses about|drops packets|stopped responding|no probe/.test(line)),
      );
    const probes = async () => {
      const { body } = await cluster.http(p1, "GET", "/v1/agent/metrics?format=prometheus");
      return Number(/^heddle_paths_probes_total\S* (\d+)/m.exec(body)?.[1]);
    };
    const before = changes();
    lab.setDistance({ roundTripMs: 250, lossPercent: 5 });
    const first = await probes();
    // The seven nodes together send about 4,500.
    await waitFor("650 probes of p1", async () => (await probes()) > first + 650, 2 * settleMs);
    lab.setDistance({ roundTripMs: 40 });
    expect(changes()).toEqual(before);
  });

  test("takes a bridge of any name for a link to a node only once it has an uplink", async () => {
    const ip = (input: string) => p1.run(["ip", "-batch", "-"], { input: `${input}\n` });
    const admitsC2 = () => p1.run(["nft", "list set inet heddle vxlan_nodes4"]).includes(c2.address);
    ip(`link add chosen0 up type bridge
      link add local0 up master chosen0 type veth
      address add 172.31.255.1/16 dev chosen0`);
    const endPings = await keepPinging(on(p1), on(c2));
    expect(await endPings()).toEqual([]);
    expect(admitsC2()).toBe(false);
    ip("tuntap add uplink0 mode tap\nlink set uplink0 up master chosen0");
    await waitFor("the bridge to be a link", admitsC2, settleMs);
    // Until the agent has read the routes again, a probe that is due would take the default route.
    ip("route add unreachable 172.31.0.0/16 metric 1000");
    ip("link delete chosen0\nlink delete local0\nlink delete uplink0");
    await waitFor("the port to close", () => !admitsC2(), settleMs);
    ip("route delete unreachable 172.31.0.0/16 metric 1000");
    await pathBecomes(p1, c2, "wireguard");
    expect(abuse(lab, cluster.hosts)).toEqual([]);
  });

  test("stays encrypted after a reboot without a server", async () => {
    const seen = countVxlan(lab);
    await cluster.fabric.server.killHard();
    for (const host of [p1, o2]) {
      await loseTunnels(cluster, host);
      await cluster.startAgent(host);
    }
    await talk(on(p1), on(h1));
    await talk(on(p1), on(c1));
    await pathBecomes(o1, o2, "vxlan");
    expect(seen().all).toBe(0);
    expect(abuse(lab, cluster.hosts)).toEqual([]);
  });
});
