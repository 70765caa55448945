/** Behind Docker's policy, the fabric and public addresses work, and the operator's rules decide about all other clients. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { connects } from "../chaos/status/probes.ts";
import { allApplied } from "../lab/barrier.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { addressesOf as addressesIn, TestCluster } from "../lab/test-cluster.ts";
import { addressesOf, dockersChains, serve, sh } from "./machines.ts";

let cluster: TestCluster;
let h1: Host;
let h2: Host;
let client: Host;

beforeAll(async () => {
  cluster = await TestCluster.open({
    hosts: { h1: 1, h2: 1 },
    server: ["--public-range", "198.51.100.0/28"],
  });
  h1 = cluster.host("h1");
  h2 = cluster.host("h2");
  client = cluster.lab.addHost("client", 1);
  for (const host of cluster.hosts) sh(host, dockersChains);
  for (const ip of addressesOf(h1)) sh(client, `ip route replace default via ${ip}`);
});
afterAll(() => cluster?.dispose());

async function attach(host: Host, network: string) {
  const container = cluster.container(host);
  const plugin = { ...cluster.cni(host).list.plugins[0], type: "heddle", network };
  const ips = addressesIn(await cluster.cniWith(host, plugin).add(container.attachment));
  await serve(container);
  return { netns: container.netns, ips };
}

async function reaches({ netns }: { readonly netns: string }, ips: readonly string[]): Promise<void> {
  for (const ip of ips)
    await expect.poll(() => connects(netns, ip, 80), { ...commandPoll, message: ip }).toBe(true);
}

test.each([
  ["vxlan", 1],
  ["direct", 2],
  ["bridge", 3],
])("a network with the backend %s", async (name, n) => {
  cluster.fabric.ask(
    h1,
    "network",
    "create",
    name,
    "--backend",
    name,
    "--pool",
    `10.6${n}.0.0/16`,
    `fd6${n}::/64`,
    "--routed-clients",
    "firewall",
  );
  const near = await attach(h1, name);
  const far = await attach(h2, name);
  const instance = { Address: far.ips[0], Port: 80 };
  const publicAddress = `198.51.100.${n}`;
  await cluster.registered(h2, { ...instance, Name: `inner-${name}`, Meta: { "heddle-virtual": "true" } });
  await cluster.registered(h2, {
    ...instance,
    Name: name,
    Meta: { "heddle-virtual-advertise": "true", "heddle-virtual-advertise-address": publicAddress },
  });
  const service = await cluster.serviceAddress(h1, `inner-${name}`);
  for (const from of [near, h1]) await reaches(from, [...far.ips, service]);
  await reaches(client, [publicAddress]);

  const routed = [...near.ips, service];
  expect(await Promise.all(routed.map((ip) => connects(client.netns, ip, 80)))).toEqual([
    false,
    false,
    false,
  ]);
  const [ipv4, ipv6] = addressesOf(client);
  sh(h1, `iptables -A DOCKER-USER -s ${ipv4} -j ACCEPT; ip6tables -A DOCKER-USER -s ${ipv6} -j ACCEPT`);
  await reaches(client, routed);

  sh(h1, `iptables -F DOCKER-USER; ip6tables -F DOCKER-USER; iptables -A FORWARD -s ${ipv4} -j DROP`);
  await expect.poll(() => connects(client.netns, publicAddress, 80), commandPoll).toBe(false);
  sh(h1, `iptables -D FORWARD -s ${ipv4} -j DROP`);
});

test("the rules need no repair, and the doctor finds nothing", async () => {
  await allApplied(h1);
  const listed = () =>
    sh(h1, "nft -a -s list chain inet heddle outside_clients; nft -a -s list table ip filter");
  const before = listed();
  sh(h1, "nft add chain inet heddle stray; iptables -N STRAY; iptables -X STRAY");
  await expect.poll(() => sh(h1, "nft list chains"), commandPoll).not.toContain("stray");
  expect(listed()).toBe(before);
  expect(cluster.fabric.ask(h1, "doctor", "--data-dir", h1.dataDir)).toMatchObject({ obstacles: [] });
});
