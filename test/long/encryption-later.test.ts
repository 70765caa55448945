/**
 * Three hosts with public addresses on their interfaces and without `--public-address`, in a fabric whose store has no
 * setting for encryption, and whose upgrade is not finished. The tests build on each other.
 */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { encryptionKey } from "../../registry/index.ts";
import { levelKey } from "../../store/index.ts";
import { wireguardLinkOf } from "../lab/cloud-fabric.ts";
import { CniRuntime } from "../lab/cni-runtime.ts";
import { waitFor } from "../lab/command.ts";
import { DistantLab, sites } from "../lab/distant-lab.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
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
import { changeRecord } from "../lab/stored-records.ts";
import { ipv4Of, type Member, TestCluster } from "../lab/test-cluster.ts";

const lab = new DistantLab({ roundTripMs: 40 });
let cluster: TestCluster;
let h1: Host, h2: Host, h3: Host;
let m1: Member, m2: Member, m3: Member;

class UndecidedFabric extends Fabric {
  override async start(...args: Parameters<Fabric["start"]>): Promise<void> {
    await (await this.startServer()).stop();
    for (const key of [encryptionKey, levelKey]) await changeRecord(this.serverHost, key, () => undefined);
    await super.start(...args);
  }
}

beforeAll(async () => {
  const hosts = { h1: sites.hosting, h2: sites.hosting2, h3: sites.hosting3 };
  cluster = await TestCluster.openWith(
    { lab, hosts, agent: ({ name }) => ["--no-docker", ...(name === "h3" ? [] : ["--wireguard-go"])] },
    (first) => new UndecidedFabric(first),
  );
  [h1, h2, h3] = cluster.hosts as [Host, Host, Host];
  m1 = await cluster.attach(h1);
  m2 = await cluster.attach(h2);
  m3 = await cluster.attach(h3);
}, 2 * settleMs);
beforeEach(({ onTestFailed }) => onTestFailed(() => void process.stderr.write(cluster.fabric.logs())));
afterAll(() => cluster.dispose());

const startWithWireguard = (host: Host) => cluster.fabric.startAgent(host, "--no-docker", "--wireguard-go");

function isEncrypted(host: Host): Promise<unknown> {
  const isOk = () => cluster.fabric.component(host, "encryption")?.state === "ok";
  return waitFor(`${host.name} to have no plain path`, isOk, settleMs);
}

describe("an unencrypted fabric on public addresses", { timeout: 4 * settleMs }, () => {
  test("names its paths, and encrypts them on one command", async () => {
    await talk(m1, m2);
    const stop = await keepPinging(m1, m2);
    await statusSays(h1, "encryption", "encryption is not set");
    await statusSays(h2, "encryption", "run `heddle encryption on`");
    const problems = () =>
      JSON.parse(h1.tryRun(h1.heddle("status", "--fabric", "--json")).stdout).problems.filter(
        ({ code }: { code: string }) => code !== "upgrade-unfinished",
      );
    await expect
      .poll(problems, { interval: 1000 })
      .toMatchObject([{ code: "path-unencrypted", summary: expect.stringContaining("nodes h1, h2") }]);
    expect(h2.tryRun(h2.heddle("status", "--ready")).status).toBe(0);
    expect(wireguardLinkOf(h2)).toBe("");

    const openedForVxlan = `table inet filter { chain forward { type filter hook forward priority 0; policy drop;
      iifname "hd*" accept; iifname heddle0 accept; iifname eth0 ct state established,related accept; }; }`;
    h2.run(["nft", openedForVxlan]);
    h2.run(h2.heddle("encryption", "on"));
    await statusSays(h2, "encryption", "would drop the containers' packets from WireGuard");
    await statusSays(h1, "encryption", "WireGuard has not connected the nodes");
    const { stdout } = await h2.runAsync(h2.heddle("doctor", "--data-dir", h2.dataDir));
    h2.run(["sh", "-c", /nft add rule .*heddlewg.*/.exec(stdout)?.[0] ?? expect.unreachable(stdout)]);
    await pathBecomes(h1, h2, "wireguard");
    expect(await stop()).toEqual([]);
  });

  test("falls back to VXLAN with a host that has never had a handshake, until it has one", async () => {
    const opens = [h1, h2].map((host) => blockWireguard(lab, host, h3));
    await loseTunnels(cluster, h2);
    await cluster.startAgent(h2);
    lab.resetCounters();
    await talk(m2, m3);
    await talk(m1, m3);
    expect(abuse(lab, cluster.hosts)).toEqual([]);
    await statusSays(h3, "encryption", "start the agent with --wireguard-go");
    await waitFor("h3 to be ready", () => h3.tryRun(h3.heddle("status", "--ready")).status === 0);

    const stop = await keepPinging(m2, m3);
    await cluster.fabric.agent(h3).stop();
    await startWithWireguard(h3);
    await statusSays(h3, "encryption", `UDP port 51873 of h3 (${h3.address})`);
    for (const open of opens) open();
    for (const host of cluster.hosts) await isEncrypted(host);
    expect(await stop()).toEqual([]);
  });

  test("never falls back after a handshake, not even after a reboot of both hosts", async () => {
    const open = blockWireguard(lab, h2, h3);
    const seen = countVxlan(lab);
    for (const host of [h2, h3]) await loseTunnels(cluster, host);
    for (const host of [h2, h3]) await startWithWireguard(host);
    // The report takes longer than a fallback would.
    await statusSays(h2, "paths", `UDP port 51873 of h3 (${h3.address})`);
    expect(await answers(m2, m3.ipv4)).toBe(false);
    expect(seen().all).toBe(0);
    open();
    await talk(m2, m3);
  });

  test("has neither a fallback nor a plain common link after the finish, which names both", async () => {
    const h4 = lab.addHost("h4", sites.hosting);
    const opens = [h2, h3].map((host) => blockWireguard(lab, host, h4));
    await startWithWireguard(h4);
    await cluster.connected([h4]);
    cluster.fabric.ask(
      h4,
      "cni",
      "install",
      "--network",
      "demo",
      "--bin-dir",
      h4.binDir,
      "--conf-dir",
      h4.confDir,
    );
    const container = cluster.container(h4);
    const runtime = new CniRuntime({ binDirs: [h4.binDir], conf: h4.confDir, enter: h4.enter });
    const result = await runtime.add(container.attachment);
    const m4 = { host: h4, container, result, ipv4: ipv4Of(result) };
    for (const other of [m1, m2]) await talk(m4, other);
    await expect
      .poll(() => h1.run(h1.heddle("upgrade", "finish", "--dry-run")), { interval: 1000 })
      .toMatch(/addresses: h1–h4, h2–h4.*heddle encryption off/);

    const stop = await keepPinging(m4, m1);
    cluster.fabric.ask(h1, "upgrade", "finish", "--yes");
    await pathBecomes(h1, h4, "wireguard");
    expect(await stop()).toEqual([]);
    for (const host of [...cluster.hosts, h4]) await isEncrypted(host);
    await statusSays(h2, "paths", `UDP port 51873 of h4 (${h4.address})`);
    const seen = countVxlan(lab);
    expect(await answers(m4, m2.ipv4)).toBe(false);
    expect(seen().all).toBe(0);
    for (const open of opens) open();
    await talk(m4, m2);
  });
});
