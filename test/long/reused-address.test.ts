/** A new machine gets the address of a node that has vanished, as it happens all day in a cloud. */
import { describe, expect, onTestFailed, onTestFinished, test } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { birdPid } from "../../bgp/index.ts";
import { waitFor } from "../lab/command.ts";
import { Fabric } from "../lab/fabric.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { earlierRelease, programOf } from "../lab/releases.ts";
import { keepPinging, settleMs, talk } from "../lab/site-traffic.ts";
import { ipv4Of, type Member, TestCluster } from "../lab/test-cluster.ts";

/** The last release that probes the private addresses of other sites. */
const former = earlierRelease("0.7.0");

const backends = ["auto", "vxlan", "direct", "bridge", "wireguard", "bgp"];

/** `h0` has the server. `z2` comes after `m2` in the alphabet, which must not matter. */
async function open(hosts: readonly string[], earlier: string, networks: readonly string[]) {
  const cluster = await TestCluster.openWith(
    {
      hosts: Object.fromEntries(hosts.map((name) => [name, 1])),
      agent: () => ["--wireguard-go", "--no-docker"],
    },
    (first) => {
      const fabric = new Fabric(first);
      fabric.programOf = ({ name }) => (name === earlier ? programOf(former) : undefined);
      return fabric;
    },
  );
  onTestFailed(() => void process.stderr.write(cluster.fabric.logs()));
  onTestFinished(async () => {
    for (const host of cluster.hosts) {
      await cluster.fabric.agent(host).killHard();
      // BIRD outlives its agent.
      const pid = birdPid(host.runDir);
      if (pid) process.kill(pid);
    }
    await cluster.dispose();
  }, settleMs);
  for (const [index, backend] of networks.entries()) {
    const pools = [{ cidr: `10.${100 + index}.0.0/16` }];
    askApi(cluster.host("h0"), "networks", { body: { name: backend, pools, backend } });
  }
  /** Returns one container per network. */
  const fill = async (host: Host): Promise<Member[]> => {
    const members = [await cluster.attach(host)];
    for (const network of networks) {
      const container = cluster.container(host);
      const plugin = { ...cluster.cni(host).list.plugins[0], type: "heddle", network };
      const result = await cluster.cniWith(host, plugin).add(container.attachment);
      members.push({ host, container, result, ipv4: ipv4Of(result) });
    }
    return members;
  };
  /** The agent of the new machine has run before, but not at this address and without any container. */
  const replace = async (old: Host, next: Host) => {
    await cluster.fabric.agent(next).stop();
    await cluster.fabric.agent(old).killHard();
    cluster.lab.cable(old, false);
    cluster.lab.renumber(next, old.address);
    await cluster.startAgent(next);
    await cluster.connected([next]);
  };
  return { cluster, fill, replace };
}

async function allTalk(from: readonly Member[], to: readonly Member[]): Promise<void> {
  await Promise.all(from.map((member, index) => talk(member, to[index] as Member)));
}

describe("a new machine at a vanished node's address", { timeout: 4 * settleMs }, () => {
  test("works with every backend, also for an agent of release 0.7.0", async () => {
    const { cluster, fill, replace } = await open(["h0", "h1", "m2", "z2"], "h1", backends);
    const [h0, h1, m2, z2] = cluster.hosts as [Host, Host, Host, Host];
    cluster.fabric.ask(h0, "bgp", "peer", "add", "mesh", "--mesh");
    const current = await fill(h0);
    const earlier = await fill(h1);
    const vanishing = await fill(m2);
    await allTalk(current, vanishing);
    const freeAddress = z2.address;
    const stop = await keepPinging(current[0] as Member, earlier[0] as Member);

    await replace(m2, z2);
    const arrived = await fill(z2);
    await allTalk(current, arrived);
    await allTalk(earlier, arrived);
    const problemsAre = (expected: readonly string[]) => () => {
      const { problems } = askApi<FabricStatus>(h0, "status/fabric", { prefer: "server" });
      expect(
        problems.map(({ code, subject }) => `${code} ${subject}`),
        JSON.stringify(problems),
      ).toEqual(expected);
      return true;
    };
    await waitFor("only the vanished node as a problem", problemsAre(["node-down m2"]), settleMs);
    expect(cluster.dig(h0, "-x", z2.address)).toEqual(["z2.node.dc1.consul."]);

    cluster.lab.cable(m2, true);
    cluster.lab.renumber(m2, freeAddress);
    await cluster.startAgent(m2);
    await allTalk(current, vanishing);
    await allTalk(arrived, vanishing);
    await waitFor("no problem", problemsAre([]), settleMs);
    expect(await stop()).toEqual([]);
  });

  test("works through VXLAN with a server of release 0.7.0", async () => {
    const { cluster, fill, replace } = await open(["h0", "h1", "m2", "z2"], "h0", ["vxlan"]);
    const [h0, h1, m2, z2] = cluster.hosts as [Host, Host, Host, Host];
    expect(h0.tryRun(h0.heddle("token", "create", "--ephemeral")).stderr).toContain("upgrade all servers");
    const clients = await fill(h1);
    await allTalk(clients, await fill(m2));
    await replace(m2, z2);
    await allTalk(clients, await fill(z2));
    expect(cluster.fabric.component(z2, "overlay")).toMatchObject({ state: "ok" });
  });
});
