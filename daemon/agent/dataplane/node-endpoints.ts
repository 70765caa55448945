/** Connects the endpoint service to the node's allocator, its reconciler and the hooks of the parts. */
import type { Clock } from "../../../base/clock/index.ts";
import { assertQuota, tenantOfNetwork } from "../../../base/tenancy/index.ts";
import { type BlockSource, type NodeIpam, readBootId } from "../../../ipam/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import {
  backendOf,
  type FabricSelf,
  fabricMtu,
  hasSegment,
  kernelHasIpv6,
  type Reconciler,
  segmentOf,
  UnderlayMtu,
  wireguardMtu,
} from "../../../overlay/index.ts";
import { EndpointService, type EndpointTenants } from "../../../plugins/index.ts";
import type { Store } from "../../../store/index.ts";
import type { ProcessLimits } from "../../process/limits.ts";
import { desiredOf, type FabricPosition } from "./fabric-view.ts";
import type { DataplaneHooks } from "./hooks.ts";

interface NodeEndpointsOptions {
  readonly limits?: ProcessLimits["endpoints"];
  readonly kernel: Kernel;
  readonly journal: Store;
  readonly clock: Clock;
  readonly source: Pick<BlockSource, "network">;
  readonly position: FabricPosition;
  readonly mesh?: { readonly spansNetworks: boolean };
  readonly ipam: NodeIpam;
  readonly reconciler: Reconciler;
  readonly tenants: EndpointTenants;
  readonly hooks: readonly DataplaneHooks[];
  readonly onPublished: () => Promise<void>;
  readonly netnsExists?: (path: string) => boolean;
}

type Addresses = Pick<NodeIpam, "allocate" | "release" | "leasesOf" | "leaseAt" | "assertCanAllocate">;

/** @throws ENDPOINT_JOURNAL_INVALID */
export async function openEndpoints(options: NodeEndpointsOptions): Promise<EndpointService> {
  const { kernel, journal, clock, source, position, mesh, ipam, reconciler, hooks, onPublished } = options;
  const underlayMtu = new UnderlayMtu(kernel);
  return EndpointService.open({
    limits: options.limits ?? {},
    addresses: kernelHasIpv6(await kernel.links()) ? ipam : ipv4Only(ipam),
    links: {
      attach: async (spec) => {
        for (const part of hooks) if (part.admit) await part.admit(spec);
        let endpoint = await reconciler.attach(spec);
        for (const part of hooks) if (part.attached) endpoint = await part.attached(endpoint);
        return endpoint;
      },
      detach: (target, onWithdrawn) => reconciler.detach(target, onWithdrawn),
      check: (spec) => reconciler.check(spec),
    },
    flows: {
      end: (addresses) => {
        for (const { flows } of hooks) flows?.end(addresses);
      },
      clear: async (addresses) => {
        for (const { flows } of hooks) if (flows) await flows.clear(addresses);
      },
    },
    store: journal,
    bootId: readBootId(),
    ...(options.netnsExists && { netnsExists: options.netnsExists }),
    clock,
    mtu: async (name) =>
      containerMtu(
        await underlayMtu.read(position.self),
        position.self,
        source.network(name),
        mesh?.spansNetworks,
      ),
    segment: async (name) => {
      const { view, self } = position;
      const record = view.networks.get(name);
      if (!record || !hasSegment(record)) return undefined;
      const network = desiredOf(view, self, []).networks.find((each) => each.name === name);
      return network && segmentOf(network, self, await underlayMtu.read(self));
    },
    pools: (network) => source.network(network)?.pools.map(({ cidr }) => cidr),
    tenants: options.tenants,
    onPublished,
    publishedElsewhere: () => hooks.flatMap((part) => part.published?.() ?? []),
    async reservedPorts(claimant, ports) {
      const all = await Promise.all(hooks.map(async (part) => part.reservedPorts?.(claimant, ports)));
      return (port) =>
        port.protocol === "udp" && reconciler.ownsUdpPort(port.hostPort)
          ? "the node's tunnels"
          : all.map((holderOf) => holderOf?.(port)).find(Boolean);
    },
  });
}

export function endpointTenants(position: FabricPosition, ipam: Pick<NodeIpam, "leaseAt">): EndpointTenants {
  const ofNetwork = (name: string) => tenantOfNetwork(position.view.networks.get(name));
  return {
    ofNetwork,
    ofAddress: (ip) => ofNetwork(ipam.leaseAt(ip)?.network ?? ""),
    assertPorts(action, name, needed) {
      const tenant = position.view.tenants.get(name);
      if (tenant) assertQuota(action, tenant, "publishedPorts", needed);
    },
  };
}

/** Returns the MTU that fits every path of the network. With `spansNetworks`, WireGuard may replace VXLAN and direct paths. */
export function containerMtu(
  linkMtu: number,
  self: FabricSelf,
  network: { readonly backend: string; readonly mtu?: number } | undefined,
  spansNetworks = false,
): number {
  if (network?.mtu !== undefined) return network.mtu;
  const { encrypts, usesVxlan, usesSharedLinks, bridgeName } = (network && backendOf(network)) ?? {};
  const mayUseWireguard = encrypts || (spansNetworks && (usesVxlan || usesSharedLinks) && !bridgeName);
  return mayUseWireguard ? wireguardMtu(linkMtu) : fabricMtu(linkMtu, self.underlay);
}

/** On a kernel without IPv6, containers get only the IPv4 address of their network. */
function ipv4Only(ipam: Addresses): Addresses {
  return {
    allocate: (request) => ipam.allocate({ ...request, families: [4] }),
    release: (network, owner) => ipam.release(network, owner),
    leasesOf: (owner) => ipam.leasesOf(owner),
    leaseAt: (ip) => ipam.leaseAt(ip),
    assertCanAllocate: (network) => ipam.assertCanAllocate(network),
  };
}
