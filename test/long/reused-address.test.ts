/** A new machine gets the address of a node that has vanished, as it happens all day in a cloud. */
import { describe, expect, onTestFailed, onTestFinished, test } from "vitest";
import type { FabricStatus } from "../../api/index.ts";
import { birdPid } from "../../bgp/index.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { askApi } from "../lab/local-api.ts";
import { keepPinging, settleMs, talk } from "../lab/site-traffic.ts";
import { ipv4Of, type Member, TestCluster } from "../lab/test-cluster.ts";

const backends = ["auto", "vxlan", "direct", "bridge", "wireguard", "bgp"];

/** `h0` has the server. `z2` comes after `m2` in the alphabet, which must not matter. */
async function open(hosts: readonly string[], networks: readonly string[]) {
  const cluster = await TestCluster.open({
    hosts: Object.fromEntries(hosts.map((name) => [name, 1])),
    agent: () => ["--wireguard-go", "--no-docker"],
  });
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
  test("works with every backend", async () => {
    const { cluster, fill, replace } = await open(["h0", "h1", "m2", "z2"], backends);
    const [h0, h1, m2, z2] = cluster.hosts as [Host, Host, Host, Host];
    cluster.fabric.ask(h0, "bgp", "peer", "add", "mesh", "--mesh");
    const first = await fill(h0);
    const second = await fill(h1);
    const vanishing = await fill(m2);
    await allTalk(first, vanishing);
    const freeAddress = z2.address;
    const stop = await keepPinging(first[0] as Member, second[0] as Member);

    await replace(m2, z2);
    const arrived = await fill(z2);
    await allTalk(first, arrived);
    await allTalk(second, arrived);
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
    await allTalk(first, vanishing);
    await allTalk(arrived, vanishing);
    await waitFor("no problem", problemsAre([]), settleMs);
    expect(await stop()).toEqual([]);
  });
});
