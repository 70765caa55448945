/**
 * The network namespace in which a gateway ends the tunnels of its peers.
 * A reload of the host's firewall cannot open it.
 *
 *   peer ── UDP ──▶ socket on the host · WireGuard link ── filter ── veth ──▶ `hdpeers` on the host
 *
 * To the node, the veth is the interface of one container that has the addresses of all peers. WireGuard ensures that each
 * peer sends only from its own. A rule sends all packets of peers to the node, also those for other peers, so that they meet
 * its policies.
 *
 * Invariants: the filter is loaded before a link enters the namespace, and everything here works without the agent.
 * Cost: one entry in the device per peer, and one route on the node per address.
 */
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { type Family, familyOf, type Ip, parseCidr, parseIp, parseMac } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import {
  applyAll,
  createNetns,
  type Kernel,
  type KernelOperation,
  type WireguardDevice,
  type WireguardPeer,
} from "../../../kernel/index.ts";
import {
  type AttachedEndpoint,
  deviceOf,
  endpointAlias,
  findOrCreateWireguard,
  gatewayOf,
  isHostEnd,
  mainTable,
  routeProtocol as protocol,
  TableKeeper,
  wireguardPeersLink,
} from "../../../overlay/index.ts";
import { declared } from "../declared.ts";
import { peerMtu as mtu } from "../peer-file.ts";
import type { Expiry } from "./expiry-filter.ts";
import { removeRouter, routerPath, tunnelPrefix } from "./remove-router.ts";
import { type Reach, routerFilter } from "./router-filter.ts";

export interface RouterOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly runDir: string;
  readonly nodeId: string;
  readonly port: number;
  readonly allowsWireguardGo: boolean;
}

export interface Tunnel {
  readonly device: WireguardDevice;
  readonly privateKey: string | undefined;
  readonly peers: readonly WireguardPeer[];
}

const uplink = { containerId: "peers", ifname: "node" } as const;
const macs = { hostMac: parseMac("02:68:64:70:00:01"), mac: parseMac("02:68:64:70:00:02") };
/** The namespace's own addresses. As the next hop of all peers, they keep those out of the host's neighbour table. */
const ownAddresses = { 4: parseIp("169.254.72.2"), 6: parseIp("fe80::72:2") } as const;
const anywhere = { 4: parseCidr("0.0.0.0/0"), 6: parseCidr("::/0") } as const;
const fromPeersTable = 100;
/** wireguard-go looks once per second whether a link in another namespace is up, and only then listens. */
const listening = { tries: 60, pauseMs: 40 } as const;

export class PeerRouter {
  readonly #options: RouterOptions;
  readonly #path: string;
  /** It differs per node, because `wireguard-go` has one socket directory for all namespaces of a machine. */
  readonly #tunnel: string;
  #inside: Kernel | undefined;
  #keeper: TableKeeper | undefined;
  #expiries: readonly Expiry[] = [];

  constructor(options: RouterOptions) {
    this.#options = options;
    this.#path = routerPath(options.runDir);
    this.#tunnel = tunnelPrefix + hash("sha256", options.nodeId).slice(0, 7);
  }

  /** Returns the endpoint for the node's desired state. Its reconciler keeps the host's end up, and adds the routes. */
  endpoint(addresses: readonly Ip[]): AttachedEndpoint {
    const gateways = [...new Set(addresses.map(familyOf))].map(gatewayOf);
    const link = { ...uplink, ...macs, netns: this.#path, hostIfname: wireguardPeersLink, mtu };
    return { ...link, addresses, gateways, nextHops: ownAddresses };
  }

  /** Creates or repairs everything but the key and the peers. @throws PEER_PORT_CLOSED, KERNEL_WIREGUARD_MISSING, KERNEL_REFUSED */
  async repair(reach: Reach): Promise<Tunnel> {
    const inside = await this.#reopen();
    await this.filter(reach);
    const device = await this.#openTunnel(inside);
    const { privateKey, port, peers } = await device.read();
    if (port !== this.#options.port) {
      if (isListening(this.#options.port)) throw this.#portClosed("another program has");
      await device.change({ port: this.#options.port, peers: [] });
    }
    await this.#connect(inside);
    await this.#awaitListening(inside);
    return { device, privateKey, peers };
  }

  /** Loads the filter with the expiries of the peers, unless the namespace has it. Call `repair` first. */
  async filter(reach: Reach, expiries = this.#expiries): Promise<void> {
    this.#expiries = expiries;
    await this.#keeper?.apply([routerFilter(this.#tunnel, reach, expiries)]);
  }

  /** Removes all other peers from the device, if there is one. It needs nothing else to work. */
  async keepOnly(publicKeys: ReadonlySet<string>): Promise<void> {
    const link = await this.#inside?.link(this.#tunnel);
    if (!link) return;
    const device = await deviceOf(link, this.#path);
    const others = (await device.read()).peers.filter(({ publicKey }) => !publicKeys.has(publicKey));
    await device.change({ peers: others.map(({ publicKey }) => ({ publicKey, isRemoved: true })) });
  }

  async remove(): Promise<void> {
    this.close();
    await removeRouter(this.#options.kernel, this.#options.runDir, false);
  }

  /** Leaves the namespace working. */
  close(): void {
    detach("close the filter of peers", this.#keeper?.close());
    this.#inside?.close();
    this.#inside = undefined;
    this.#keeper = undefined;
  }

  async #reopen(): Promise<Kernel> {
    const { kernel } = this.#options;
    const opened = await kernel.inside(this.#path).catch((error: unknown) => {
      if (!isFabricError(error, "KERNEL_NO_NETNS")) throw error;
      createNetns(this.#path);
      return kernel.inside(this.#path);
    });
    if (this.#inside?.netnsId === opened.netnsId) opened.close();
    else {
      this.close();
      this.#inside = opened;
      this.#keeper = new TableKeeper({ kernel: opened, tables: [declared.tables.router] });
      this.#keeper.follow(this.#options.clock);
    }
    return this.#inside ?? opened;
  }

  /** The link is created on the host, because its socket stays in the namespace of its birth. */
  async #openTunnel(inside: Kernel): Promise<WireguardDevice> {
    const { kernel, allowsWireguardGo } = this.#options;
    const name = this.#tunnel;
    const found = await inside.link(name);
    if (found) return deviceOf(found, this.#path);
    // A node that has lost its data directory has another id, and its previous link still has the port.
    const previous = (await inside.links()).filter((link) => link.name.startsWith(tunnelPrefix));
    await applyAll(
      inside,
      previous.map(({ index }) => ({ op: "link.delete", link: index })),
    );
    const link = await findOrCreateWireguard(kernel, { name, allowsWireguardGo });
    // Until it answers, wireguard-go still looks for its link on the host, and sets an MTU of its own.
    await (await deviceOf(link)).read();
    await applyAll(kernel, [
      { op: "link.change", link: name, change: { mtu } },
      { op: "link.change", link: name, change: { netns: this.#path } },
    ]);
    return deviceOf(link, this.#path);
  }

  async #connect(inside: Kernel): Promise<void> {
    const { kernel } = this.#options;
    if (!(await inside.link(uplink.ifname))) {
      const stale = await kernel.link(wireguardPeersLink);
      const alias = endpointAlias(uplink.containerId, uplink.ifname);
      const peer = { name: uplink.ifname, mac: macs.mac, mtu, netns: this.#path };
      // A link without an alias was left by a process that was killed while it created it.
      if (stale && (isHostEnd(stale) || !stale.alias))
        await applyAll(kernel, [{ op: "link.delete", link: stale.index }]);
      await applyAll(kernel, [
        {
          op: "link.create",
          link: { kind: "veth", name: wireguardPeersLink, mac: macs.hostMac, mtu, alias, peer },
        },
      ]);
    }
    const hasIpv6 = (await inside.link("lo"))?.settings?.["ipv6/disable_ipv6"] !== undefined;
    await applyAll(inside, routerEntries(this.#tunnel, hasIpv6 ? [4, 6] : [4]));
  }

  async #awaitListening(inside: Kernel): Promise<void> {
    const { clock, port } = this.#options;
    for (let tries = 0; tries < listening.tries; tries++) {
      if (isListening(port)) return;
      await clock.sleep(listening.pauseMs);
    }
    await applyAll(inside, [{ op: "link.delete", link: this.#tunnel }]);
    throw this.#portClosed("WireGuard did not open");
  }

  #portClosed(cause: string): FabricError {
    return new FabricError("PEER_PORT_CLOSED", `listen for peers: ${cause} UDP port ${this.#options.port}`, {
      fix: "free it, or choose another one with --peer-port",
    });
  }
}

/** A new namespace inherits settings of the host, such as a strict reverse path filter. */
function routerEntries(tunnel: string, families: readonly Family[]): KernelOperation[] {
  const links = [uplink.ifname, tunnel];
  const setting = (path: string, value: string) =>
    ({ op: "sysctl.put", path: path.split("/"), value }) as const;
  const settings = {
    4: [
      setting("ipv4/ip_forward", "1"),
      ...["all", ...links].map((link) => setting(`ipv4/conf/${link}/rp_filter`, "0")),
    ],
    6: [
      setting("ipv6/conf/all/forwarding", "1"),
      ...links.map((link) => setting(`ipv6/conf/${link}/disable_ipv6`, "0")),
    ],
  };
  const entries = (family: Family): KernelOperation[] => {
    const link = uplink.ifname;
    const via = gatewayOf(family);
    const route = { type: "unicast", to: anywhere[family], protocol } as const;
    return [
      { op: "address.put", link, ip: ownAddresses[family], prefix: family === 4 ? 32 : 64 },
      { op: "neighbour.put", neighbour: { link, ip: via, mac: macs.hostMac, permanent: true } },
      { op: "route.put", route: { ...route, link, via, onlink: family === 4, table: fromPeersTable } },
      { op: "rule.put", rule: { family, priority: 1, inLink: tunnel, table: fromPeersTable, protocol } },
      { op: "route.put", route: { ...route, link: tunnel, table: mainTable } },
    ];
  };
  return [
    ...families.flatMap((family) => settings[family]),
    ...links.map((link) => ({ op: "link.change", link, change: { mtu, up: true } }) as const),
    ...families.flatMap(entries),
  ];
}

/** Looks the port up, because a test by binding it could take it from WireGuard. Source: proc_net(5). */
function isListening(port: number): boolean {
  const local = new RegExp(`^ *\\d+: \\w+:${port.toString(16).padStart(4, "0")} `, "im");
  return ["udp", "udp6"].some((table) => {
    try {
      return local.test(readFileSync(`/proc/thread-self/net/${table}`, "latin1"));
    } catch {
      return false;
    }
  });
}
