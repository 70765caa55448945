/** A node routes between its own networks exactly if it would without Heddle (overlay/host/forwarding.ts). */
import { afterEach, expect, test } from "vitest";
import { connects } from "../chaos/status/probes.ts";
import { ready, waitFor } from "../lab/command.ts";
import { commandPoll } from "../lab/heddle.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { addressesOf, forward, serve, sh } from "./machines.ts";

const open = [true, true];
const closed = [false, false];
let lab: Lab;
afterEach(() => lab.dispose());

/** A host with a neighbour on its uplink. `behind` adds a link with a server, and returns a probe of both families. */
function openHost() {
  lab = new Lab();
  const host = lab.addHost("host", 1);
  const neighbour = lab.addHost("neighbour", 1);
  sh(host, `${forward(0)}; sysctl -qw net.ipv6.conf.default.accept_dad=0`);
  for (const ip of addressesOf(host)) sh(neighbour, `ip route replace default via ${ip}`);
  const plug = (link: string, net: number, last: number): Host => {
    const machine = lab.addHost(link, 1);
    sh(
      machine,
      `ip link delete eth0; ip link add eth0 up type veth peer name ${link} netns ${host.netns}
      ip address add 10.8.${net}.${last}/24 dev eth0; ip address add fd08:${net}::${last}/64 dev eth0 nodad
      ip route add default via 10.8.${net}.1; ip route add default via fd08:${net}::1`,
    );
    sh(host, `ip link set ${link} up master br${net}`);
    return machine;
  };
  return {
    host,
    neighbour,
    plug,
    async behind(net: number) {
      sh(
        host,
        `ip link add br${net} up type bridge; ip address add 10.8.${net}.1/24 dev br${net}; ip address add fd08:${net}::1/64 dev br${net}`,
      );
      await serve(plug(`port${net}`, net, 2));
      const probe = (from = neighbour) =>
        Promise.all([`10.8.${net}.2`, `fd08:${net}::2`].map((ip) => connects(from.netns, ip, 80)));
      await expect.poll(() => probe(host), commandPoll).toEqual(open);
      return probe;
    },
    async up() {
      await ready(host.start(host.heddle("up", "--no-docker", "--data-dir", host.dataDir, "--json")));
      await waitFor("forwarding", () => sh(host, "sysctl -n net.ipv6.conf.all.forwarding") !== "0");
    },
    async down(...options: readonly string[]) {
      expect(await host.runAsync(host.heddle("down", "--data-dir", host.dataDir, ...options))).toMatchObject({
        status: 0,
      });
    },
  };
}

test("a host becomes a router only when another program turns forwarding on, and stays one after a purge", async () => {
  const { host, behind, plug, up, down } = openHost();
  const lan = await behind(1);
  await up();
  expect(await lan()).toEqual(closed);
  await expect.poll(() => host.run(host.heddle("flows", "--json")), commandPoll).toContain("not-router");
  const switched = plug("guest", 1, 3);
  await expect.poll(() => lan(switched), commandPoll).toEqual(open);

  const later = await behind(2);
  host.run(host.heddle("wait"));
  expect(await later()).toEqual(closed);
  await down();
  expect(await lan()).toEqual(closed);
  await up();
  expect(await lan()).toEqual(closed);

  // Sooner than the pass that runs once per minute.
  sh(host, "sysctl -qw net.ipv6.conf.all.forwarding=1");
  await expect.poll(() => lan(), { timeout: 20_000 }).toEqual([false, true]);
  sh(host, forward(1));
  await expect.poll(() => lan(), { timeout: 20_000 }).toEqual(open);
  await down("--purge", "--yes");
  expect(await lan()).toEqual(open);
});

test("a LAN stays closed although it lies in a pool, and the host's own translations apply", async () => {
  const { host, behind, neighbour, up } = openHost();
  await up();
  host.run(host.heddle("network", "create", "wide", "--pool", "10.8.0.0/16", "fd08:1::/64"));
  const lan = await behind(1);
  host.run(host.heddle("wait"));
  expect(await lan()).toEqual(closed);

  const rule = "tcp dport 8080 dnat to 10.8.1.2:80";
  host.run(["nft", `table ip own { chain pre { type nat hook prerouting priority -100; ${rule}; }; }`]);
  await expect.poll(() => connects(neighbour.netns, host.address, 8080), commandPoll).toBe(true);
});

test("a bridge that is set up while no agent runs works at once", async () => {
  const { host, behind, up, down } = openHost();
  await up();
  await down();
  const machines = await behind(1);
  sh(host, forward(1));
  await expect.poll(() => machines(), commandPoll).toEqual(open);
});

test.each([
  ["all links", forward(1), open],
  [
    "chosen links",
    "sysctl -qw net.ipv4.conf.eth0.forwarding=1 net.ipv4.conf.br1.forwarding=1",
    [true, false],
  ],
])("a host that routes on %s goes on doing so", async (_, line, expected) => {
  const { host, behind, up, down } = openHost();
  const lan = await behind(1);
  sh(host, line);
  await expect.poll(() => lan(), commandPoll).toEqual(expected);
  await up();
  expect(await lan()).toEqual(expected);
  await down("--purge", "--yes");
  expect(await lan()).toEqual(expected);
});
