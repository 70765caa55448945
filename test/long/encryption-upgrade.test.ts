/**
 * Three hosts with public addresses on their interfaces and without `--public-address`, in a fabric that
 * release 0.7.0 has created. The tests build on each other.
 */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { wireguardLinkOf } from "../lab/cloud-fabric.ts";
import { waitFor } from "../lab/command.ts";
import { DistantLab, sites } from "../lab/distant-lab.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { componentsOf } from "../lab/local-api.ts";
import { earlierRelease, programOf } from "../lab/releases.ts";
import {
  abuse,
  answers,
  blockWireguard,
  countVxlan,
  keepPinging,
  loseTunnels,
  pathBecomes,
  settleMs,
  statusSays,
  talk,
} from "../lab/site-traffic.ts";
import { type Member, TestCluster } from "../lab/test-cluster.ts";

/** The last release without encryption between sites. */
const unencrypted = earlierRelease("0.7.0");

const lab = new DistantLab({ roundTripMs: 40 });
const upgraded = new Set<Host>();
let cluster: TestCluster;
let h1: Host, h2: Host, h3: Host;
let m1: Member, m2: Member, m3: Member;

beforeAll(async () => {
  const hosts = { h1: sites.hosting, h2: sites.hosting2, h3: sites.hosting3 };
  cluster = await TestCluster.openWith(
    { lab, hosts, agent: () => ["--wireguard-go", "--no-docker"] },
    (first) => {
      const fabric = new Fabric(first);
      fabric.programOf = (host) => (upgraded.has(host) ? undefined : programOf(unencrypted));
      return fabric;
    },
  );
  [h1, h2, h3] = cluster.hosts as [Host, Host, Host];
  m1 = await cluster.attach(h1);
  m2 = await cluster.attach(h2);
  m3 = await cluster.attach(h3);
}, 2 * settleMs);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));
afterAll(() => cluster.dispose());

async function upgradeAgent(host: Host): Promise<void> {
  upgraded.add(host);
  await cluster.fabric.agent(host).stop();
  await cluster.startAgent(host);
}

function isEncrypted(host: Host): Promise<unknown> {
  const isOk = () => cluster.fabric.component(host, "encryption")?.state === "ok";
  return waitFor(`${host.name} to have no plain path`, isOk, settleMs);
}

describe("a fabric of release 0.7.0 on public addresses", { timeout: 4 * settleMs }, () => {
  test("keeps its paths through the upgrade, names them, and encrypts them on one command", async () => {
    await talk(m1, m2);
    const stop = await keepPinging(m1, m2);
    await upgradeAgent(h1);
    await statusSays(h1, "encryption", "upgrade the servers before you turn it on");
    expect(cluster.fabric.component(h1, "encryption")?.state).toBe("ok");
    await cluster.fabric.server.stop();
    await cluster.fabric.startServer();
    await cluster.connected();
    await statusSays(h1, "encryption", "encryption is not set");
    const ofServer = componentsOf(h1, { prefer: "server" }).find(({ name }) => name === "earlier nodes");
    expect(ofServer?.summary).toContain("nodes h2, h3 run an earlier release");
    await upgradeAgent(h2);
    await statusSays(h2, "encryption", "run `heddle encryption on`");
    const problems = () => JSON.parse(h1.tryRun(h1.heddle("status", "--fabric", "--json")).stdout).problems;
    await expect
      .poll(problems, { interval: 1000 })
      .toMatchObject([{ code: "path-unencrypted", summary: expect.stringContaining("nodes h1, h2") }]);
    expect(h2.tryRun(h2.heddle("status", "--ready")).status).toBe(0);
    expect(wireguardLinkOf(h2)).toBe("");

    const openedForVxlan = `table inet filter { chain forward { type filter hook forward priority 0; policy drop;
      iifname "hd*" accept; iifname heddle0 accept; iifname eth0 ct state established,related accept; }; }`;
    h2.run(["nft", openedForVxlan]);
    expect(h2.run(h2.heddle("encryption", "on"))).toContain("until you upgrade them: h3");
    await statusSays(h2, "encryption", "would drop the containers' packets from WireGuard");
    await statusSays(h1, "encryption", "WireGuard has not connected the nodes");
    const { stdout } = await h2.runAsync(h2.heddle("doctor", "--data-dir", h2.dataDir));
    h2.run(["sh", "-c", /nft add rule .*heddlewg.*/.exec(stdout)?.[0] ?? expect.unreachable(stdout)]);
    await pathBecomes(h1, h2, "wireguard");
    expect(await stop()).toEqual([]);
  });

  test("works beside a node of release 0.7.0, and names that path", async () => {
    await talk(m1, m3);
    await statusSays(
      h1,
      "encryption",
      "with h3 is readable between public addresses, because an earlier release",
    );
    await waitFor("the status of the fabric", () =>
      h1.tryRun(h1.heddle("status", "--fabric")).stdout.includes("with h3 is readable"),
    );
  });

  test("falls back to VXLAN with a host that has never had a handshake, until it has one", async () => {
    const opens = [h1, h2].map((host) => blockWireguard(lab, host, h3));
    upgraded.add(h3);
    await loseTunnels(cluster, h3);
    await loseTunnels(cluster, h2);
    await cluster.startAgent(h2);
    await cluster.fabric.startAgent(h3, "--no-docker");
    // Release 0.7.0 has sent some of its probes by the default route.
    lab.resetCounters();
    await talk(m2, m3);
    await talk(m1, m3);
    expect(abuse(lab, cluster.hosts)).toEqual([]);
    await statusSays(h3, "encryption", "start the agent with --wireguard-go");
    await waitFor("h3 to be ready", () => h3.tryRun(h3.heddle("status", "--ready")).status === 0);

    const stop = await keepPinging(m2, m3);
    await upgradeAgent(h3);
    await statusSays(h3, "encryption", `UDP port 51873 of h3 (${h3.address})`);
    for (const open of opens) open();
    for (const host of cluster.hosts) await isEncrypted(host);
    expect(await stop()).toEqual([]);
  });

  test("never falls back after a handshake, not even after a reboot of both hosts", async () => {
    const open = blockWireguard(lab, h2, h3);
    const seen = countVxlan(lab);
    for (const host of [h2, h3]) await loseTunnels(cluster, host);
    for (const host of [h2, h3]) await cluster.startAgent(host);
    // The report takes longer than a fallback would.
    await statusSays(h2, "paths", `UDP port 51873 of h3 (${h3.address})`);
    expect(await answers(m2, m3.ipv4)).toBe(false);
    expect(seen().all).toBe(0);
    open();
    await talk(m2, m3);
  });

  test("stays encrypted while its server runs release 0.7.0 again", async () => {
    const seen = countVxlan(lab);
    upgraded.delete(h1);
    await cluster.fabric.server.stop();
    await cluster.fabric.startServer();
    await cluster.connected();
    await upgradeAgent(h2);
    await cluster.connected();
    await talk(m2, m3);
    expect(cluster.fabric.component(h2, "encryption")?.details?.["setting"]).toBe("on");
    expect(seen().all).toBe(0);
  });

  test("returns to VXLAN with a node that goes back to release 0.7.0 without a rollback", async () => {
    upgraded.delete(h3);
    await cluster.fabric.agent(h3).stop();
    await cluster.startAgent(h3);
    await waitFor("h3 to lose WireGuard", () => wireguardLinkOf(h3) === "");
    await talk(m2, m3);
  });
});
