/** Checks on the real kernel that hosts with common configurations lose nothing by joining the fabric. */

import { execFileSync, spawnSync } from "node:child_process";
import { afterEach, describe, expect, test } from "vitest";
import { ipToBytes, parseCidr, parseIp } from "../../base/addr/index.ts";
import { type Kernel, openKernel } from "../../kernel/index.ts";
import { closeDescriptor, openSocket, sendTo, setSocketOption } from "../../kernel/libc/libc.ts";
import { withinNetns, withNetns } from "../../kernel/libc/netns.ts";
import { dualStackNetwork, endpointSpec, localNode, remoteNode } from "../../test/fixtures/overlay-nodes.ts";
import { requireSandbox } from "../../test/world.ts";
import type { NodeDesired } from "../desired.ts";
import { Reconciler } from "../reconcile/reconciler.ts";
import type { HostState } from "./host-state.ts";

requireSandbox();

const run = (command: string) => execFileSync("sh", ["-ec", command], { encoding: "utf8" });

const spec = endpointSpec("c1", "10.1.1.5", "fd00:1:1::5");
const desired: NodeDesired = {
  self: { ...localNode, fabric: [parseIp("10.1.1.0"), parseIp("fd00:1:1::")] },
  networks: [dualStackNetwork],
  remotes: [
    {
      ...remoteNode,
      prefixes: ["10.1.2.0/26", "fd00:1:2::/122"].map((cidr) => ({ network: "web", cidr: parseCidr(cidr) })),
    },
  ],
  endpoints: [],
};

/** `host` has the links `up0`, with its underlay address, and `up1`; their other ends are in `router`. */
class Host {
  readonly #main = openKernel();
  #kernel: Kernel | undefined;
  #reconciler: Reconciler | undefined;

  /** `prepare` runs in the host before it has links. */
  constructor(prepare = "true") {
    run("for ns in host router c1; do ip netns add $ns; ip -n $ns link set lo up; done");
    this.run(prepare);
    for (const link of ["up0", "up1"]) this.plugIn(link);
    this.run("ip address add 192.0.2.1/24 dev up0");
  }

  plugIn(link: string): void {
    run(`ip link add ${link} netns host type veth peer name ${link} netns router`);
    const settings = `sysctl -qw net.ipv6.conf.${link}.accept_dad=0; ip link set ${link} up`;
    for (const netns of ["host", "router"]) run(`nsenter --net=/run/netns/${netns} sh -c '${settings}'`);
  }

  run(command: string): string {
    return execFileSync("nsenter", ["--net=/run/netns/host", "sh", "-ec", command], { encoding: "utf8" });
  }

  get(setting: string): string {
    return this.run(`cat /proc/sys/net/${setting}`).trim();
  }

  async join(): Promise<Reconciler> {
    this.#kernel = await this.#main.inside("/run/netns/host");
    const saved: HostState[] = [];
    const journal = {
      load: async () => saved.at(-1),
      save: async (state: HostState) => void saved.push(state),
    };
    this.#reconciler = new Reconciler({ kernel: this.#kernel, journal });
    await this.#reconciler.attach(spec);
    this.#reconciler.setDesired(desired);
    this.#reconciler.start();
    expect((await this.#reconciler.reconcileNow()).problems).toEqual([]);
    return this.#reconciler;
  }

  async end(): Promise<void> {
    await this.#reconciler?.stop();
    this.#kernel?.close();
    this.#main.close();
    for (const netns of ["host", "router", "c1"]) spawnSync("ip", ["netns", "delete", netns]);
  }
}

/** Sends a router advertisement (RFC 4861 section 4.2) to the host's end of a link. */
function advertise(link: string): void {
  const index = Number(run(`ip -n router -o link show ${link} | cut -d: -f1`));
  withNetns("/run/netns/router", (fd) =>
    withinNetns(fd, () => {
      const ipv6 = 10;
      const raw = 3;
      const icmpv6 = 58;
      const socket = openSocket(ipv6, raw, icmpv6);
      const hops = 18;
      const outgoing = 17;
      setSocketOption(socket, 41, hops, int32(255));
      setSocketOption(socket, 41, outgoing, int32(index));
      const allNodes = Buffer.alloc(28);
      allNodes.writeUInt16LE(ipv6);
      allNodes.set(ipToBytes(parseIp("ff02::1")), 8);
      allNodes.writeUInt32LE(index, 24);
      const message = Buffer.alloc(16);
      message.writeUInt8(134, 0);
      message.writeUInt16BE(1800, 6);
      expect(sendTo(socket, message, allNodes)).toBe(message.length);
      closeDescriptor(socket);
    }),
  );
}

function int32(value: number): Uint8Array {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32LE(value);
  return bytes;
}

describe("a host that joins the fabric", () => {
  let host: Host;
  afterEach(() => host.end());

  test("keeps its own IPv6 address as the source for the outside, also while that is deprecated", async () => {
    host = new Host();
    const lifetime = (verb: string, seconds: string) =>
      host.run(`ip address ${verb} 2001:db8:1::1/64 dev up0 nodad preferred_lft ${seconds}`);
    const sources = () =>
      ["2001:db8:9::1", "fd00:1:2::5", "fd00:1:1::5"].map(
        (to) => /src (\S+)/.exec(host.run(`ip route get ${to}`))?.[1],
      );
    const expected = ["2001:db8:1::1", "fd00:1:1::", "fd00:1:1::"];
    lifetime("add", "0");
    host.run("ip route add default via fe80::1 dev up0");
    const reconciler = await host.join();
    expect(sources()).toEqual(expected);
    for (const seconds of ["forever", "0"]) {
      lifetime("change", seconds);
      await expect.poll(sources).toEqual(expected);
      expect((await reconciler.dryRun()).words).toEqual([]);
    }
  });

  test("leaves the anycast address of its uplink's prefix to the routers there", async () => {
    host = new Host();
    host.run("ip address add 2001:db8:1::1/64 dev up0 nodad; ip route add default via fe80::1 dev up0");
    const reconciler = await host.join();
    expect(host.run("ip route get 2001:db8:1::")).toMatch(/^2001:db8:1:: .*dev up0/);
    expect(host.run("ip route get fd00:1:1::5 from 2001:db8:9::1 iif up0")).toContain(
      `dev ${spec.hostIfname}`,
    );
    expect((await reconciler.dryRun()).words).toEqual([]);
  });

  test("keeps the default routes that routers advertise on any link, and gets those of links that come later", async () => {
    host = new Host();
    const learns = (link: string) =>
      expect
        .poll(
          () => {
            advertise(link);
            return host.run("ip -6 route show default");
          },
          { timeout: 120_000 },
        )
        .toContain(`dev ${link} proto ra`);
    for (const link of ["up0", "up1"]) await learns(link);
    const reconciler = await host.join();
    expect(host.run("ip -6 route show default").match(/proto ra/g)).toHaveLength(2);
    host.plugIn("up2");
    await learns("up2");
    expect((await reconciler.purge()).problems).toEqual([]);
    expect(["up0", "up1"].map((link) => host.get(`ipv6/conf/${link}/accept_ra`))).toEqual(["1", "1"]);
  });

  test("is purged although a link with a changed setting disappears with its peer", async () => {
    host = new Host();
    const reconciler = await host.join();
    host.run("ip link add other type veth peer name peer");
    await expect.poll(() => host.get("ipv6/conf/peer/accept_ra")).toBe("2");
    await reconciler.stop();
    host.run("ip link set other name hd0123456789ab alias heddle:c2/eth0");
    expect((await reconciler.purge()).problems).toEqual([]);
    expect(host.run("ip -br link")).not.toContain("peer");
  });

  test("does not accept advertisements that it ignored before, as a router", async () => {
    host = new Host("sysctl -qw net.ipv6.conf.all.forwarding=1");
    await host.join();
    expect(host.get("ipv6/conf/up0/accept_ra")).toBe("1");
  });

  test("may have IPv6 disabled: the fabric's own links have it enabled", async () => {
    host = new Host("sysctl -qw net.ipv6.conf.all.disable_ipv6=1 net.ipv6.conf.default.disable_ipv6=1");
    await host.join();
    const links = ["up0", "heddle0", spec.hostIfname].map((link) =>
      host.get(`ipv6/conf/${link}/disable_ipv6`),
    );
    expect(links).toEqual(["1", "0", "0"]);
    expect(spawnSync("ip", ["netns", "exec", "c1", "ping", "-c1", "-W2", "fe80::1%eth0"]).status).toBe(0);
  });

  test("may disable IPv6 while containers run: their gateway comes back", async () => {
    host = new Host();
    await host.join();
    host.run("sysctl -qw net.ipv6.conf.all.disable_ipv6=1");
    await expect
      .poll(() => spawnSync("ip", ["netns", "exec", "c1", "ping", "-c1", "-W1", "fe80::1%eth0"]).status)
      .toBe(0);
  });

  const keys = [
    "ipv4/ip_forward",
    "ipv4/conf/all/accept_redirects",
    "ipv4/conf/up0/rp_filter",
    "ipv4/conf/up1/forwarding",
    "ipv6/conf/all/forwarding",
    "ipv6/conf/up1/forwarding",
    "ipv6/conf/up1/accept_ra",
  ];

  test.each([
    ["as installed", "true"],
    ["hardened", "sysctl -qw net.ipv4.conf.all.accept_redirects=0 net.ipv4.conf.all.rp_filter=1"],
    ["that forwards on one link", "sysctl -qw net.ipv4.conf.up1.forwarding=1 net.ipv6.conf.up1.forwarding=1"],
  ])("%s has its settings back after a purge, also when a link is gone", async (_what, prepare) => {
    host = new Host();
    host.run(prepare);
    const before = keys.map((key) => `${key} ${host.get(key)}`);
    const reconciler = await host.join();
    expect(host.get("ipv4/ip_forward")).toBe("72");
    host.plugIn("up2");
    await expect.poll(() => host.get("ipv6/conf/up2/accept_ra"), { timeout: 120_000 }).toBe("2");
    host.run("ip link delete up2");
    expect((await reconciler.purge()).problems).toEqual([]);
    expect(keys.map((key) => `${key} ${host.get(key)}`)).toEqual(before);
  });

  test("completes or purges the links that a killed agent has left without their alias", async () => {
    host = new Host();
    const tunnel = "heddlewg0123abc";
    host.run(`ip link add heddle0 type vxlan id 1 dstport 4789; ip tuntap add ${tunnel} mode tun`);
    const reconciler = await host.join();
    expect(host.run("ip link show heddle0")).toContain("alias heddle:vxlan");
    expect(["up1", tunnel].map((link) => host.get(`ipv6/conf/${link}/accept_ra`))).toEqual(["2", "1"]);
    expect((await reconciler.purge()).problems).toEqual([]);
    expect(host.run("ip link")).not.toContain("heddle");
  });

  const changes: readonly (readonly [what: string, command: string])[] = [
    ["udev, as RHEL 9 applies sysctl.d to new links", "sysctl -qw net.ipv4.conf.heddle0.rp_filter=1"],
    ["udev on every link", "sysctl -qw net.ipv4.conf.all.rp_filter=1"],
    ["a network manager that forwards on no link", "sysctl -qw net.ipv4.conf.up0.forwarding=0"],
    [
      "a network manager that forwards for no container",
      `sysctl -qw net.ipv4.conf.${spec.hostIfname}.forwarding=0`,
    ],
    ["an operator who switches IPv6 off", "sysctl -qw net.ipv6.conf.all.disable_ipv6=1"],
    [
      "systemd-networkd, which removes others' rules and routes",
      "ip rule flush protocol 72; ip route flush proto 72",
    ],
    [
      "a network manager that takes over the tunnel",
      "ip address flush dev heddle0; ip link set heddle0 down",
    ],
  ];

  test("has its settings restored when others change them", async () => {
    host = new Host();
    // A default route without a gateway makes the node add rules.
    host.run("ip route add default dev up0");
    const reconciler = await host.join();
    for (const [what, command] of changes) {
      const { operations } = reconciler.status;
      host.run(command);
      await expect
        .poll(() => reconciler.status.operations, { timeout: 120_000, message: what })
        .toBeGreaterThan(operations);
      await expect
        .poll(async () => (await reconciler.dryRun()).words, { timeout: 120_000, message: what })
        .toEqual([]);
    }
    expect(host.get("ipv4/conf/heddle0/rp_filter")).toBe("2");
    expect(host.get("ipv6/conf/heddle0/disable_ipv6")).toBe("0");
    expect(host.run("ip rule")).toContain("from 10.1.0.0/16 lookup 7272");
  });
});
