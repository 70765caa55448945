/**
 * The path to each block of the other nodes, as each network's backend (backends/) chooses it, and the links that these
 * paths need.
 *
 * Independent of order: remotes are processed by name.
 */

import { cidrFamily } from "../../base/addr/index.ts";
import { withFix } from "../../base/errors/index.ts";
import {
  type BackendContext,
  backendOf,
  type Device,
  type DeviceLink,
  isSourceEncrypted,
} from "../backends/index.ts";
import type { Carrier, FabricNetwork, NodeDesired, RemoteNode, RemotePrefix } from "../desired.ts";
import { isOurs, vxlanDevice } from "../entry/ownership.ts";
import { entryLink, type TableEntry } from "../entry/table-entry.ts";
import type { TablesObserved } from "../observed/observed.ts";
import { pathKey } from "../path/path-key.ts";
import type { DirectCandidate } from "../path/path-prober.ts";
import type { KernelFailure } from "../problem.ts";
import { underlayMtu } from "../underlay.ts";
import { vxlanProbeEntries, wireguardEntries } from "./wireguard-entries.ts";

export interface RemoteEntries {
  readonly devices: readonly Device[];
  /** Another node is reached by the VXLAN device. */
  readonly usesVxlan: boolean;
  /** Paths that the prober may probe. */
  readonly candidates: readonly DirectCandidate[];
}

export function designRemotes(
  desired: NodeDesired,
  observed: TablesObserved,
  put: (what: string, entry: TableEntry) => void,
  problems: KernelFailure[],
): RemoteEntries {
  const shared = sharedContext(desired, observed);
  const contexts = new Map(desired.networks.map((network) => [network.name, { ...shared, network }]));
  // A bridge stays as long as it has a port, also without its network.
  const bridges = desired.endpoints.flatMap(({ segment }) => (segment ? [segment.bridge] : []));
  const devices = new Map(bridges.map((link): [string, Device] => [link.name, { link, entries: [] }]));
  for (const context of contexts.values())
    for (const device of backendOf(context.network)?.devices?.(context) ?? [])
      devices.set(device.link.name, device);
  const taken = new Set([...devices.keys()].filter((name) => isForeign(name, observed)));
  const candidates = new Map<string, DirectCandidate>();
  const used = new Set(bridges.map(({ name }) => name));

  for (const remote of desired.remotes.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    const refused = new Map<string, KernelFailure>();
    for (const prefix of remote.prefixes) {
      const context = contexts.get(prefix.network);
      if (context === undefined) continue;
      const { network } = context;
      const carried = backendOf(network)?.carry(remote, prefix.cidr, context) ?? unknown(network);
      if (carried.kind === "unable") {
        refused.set(`${prefix.network} ${cidrFamily(prefix.cidr)}`, unreachable(remote, prefix, carried));
        continue;
      }
      const { entries, candidate } = carried;
      if (candidate) candidates.set(pathKey(candidate), candidate);
      const links = entries.map((entry) => entryLink(entry) ?? "");
      for (const link of links) used.add(link);
      if (links.some((link) => taken.has(link))) continue;
      for (const entry of entries) put(`node ${remote.name}`, entry);
    }
    problems.push(...refused.values());
  }
  const probes =
    devices.has(vxlanDevice) && !taken.has(vxlanDevice) ? vxlanProbeEntries(desired, shared) : [];
  // The device also has the node's own address, which its packets through WireGuard need.
  const hasMesh = desired.remotes.some(({ tunnel }) => tunnel?.isVxlanClosed) && devices.has(vxlanDevice);
  if (probes.length > 0 || hasMesh) used.add(vxlanDevice);
  for (const entry of [...probes, ...wireguardEntries(desired, shared)]) put("WireGuard", entry);
  const carry: Carrier = (network, remote, prefix) => {
    const carried = backendOf(network)?.carry(remote, prefix, { ...shared, network });
    return carried?.kind === "entries" ? carried.entries : [];
  };
  for (const entry of desired.extension?.entries(desired, carry) ?? []) {
    const link = entryLink(entry) ?? "";
    used.add(link);
    if (!taken.has(link)) put("routes", entry);
  }
  // A port needs its bridge.
  for (const { link, bridge } of devices.values()) if (bridge && used.has(link.name)) used.add(bridge);
  const needed = [...devices.values()].filter(({ link }) => used.has(link.name));
  for (const { link } of needed.filter(({ link: { name } }) => taken.has(name)))
    problems.push(foreignDevice(link));
  const made = needed.filter(({ link }) => !taken.has(link.name));
  for (const { link, entries } of made) for (const entry of entries) put(`link ${link.name}`, entry);
  return {
    devices: made,
    usesVxlan: used.has(vxlanDevice),
    candidates: [...candidates.values()],
  };
}

function sharedContext(
  { self, networks, endpoints }: NodeDesired,
  observed: TablesObserved,
): Omit<BackendContext, "network"> {
  const { links, paths, proven } = observed;
  return {
    self,
    networks,
    bridges: new Set(endpoints.flatMap(({ segment }) => (segment ? [segment.bridge.name] : []))),
    paths,
    proven,
    underlayMtu: underlayMtu(self, observed),
    linkNames: new Map(links.map((link) => [link.index, link.name])),
    foreignLinks: new Set(links.filter((link) => !isOurs(link)).map((link) => link.name)),
    wireguardLink: links.find((link) => link.name === self.wireguard?.link && link.up && isOurs(link))?.name,
    isSourceEncrypted: isSourceEncrypted(self, networks),
  };
}

function isForeign(name: string, { links }: TablesObserved): boolean {
  return links.some((link) => link.name === name && !isOurs(link));
}

function unknown({ backend }: FabricNetwork) {
  return { kind: "unable", why: `this node's release has no backend ${JSON.stringify(backend)}` } as const;
}

interface Refusal {
  readonly why: string;
  readonly fix?: string;
}

const defaultFix = "change the network's backend or the node's underlay addresses";

/** One problem per remote, network and family, regardless of the number of blocks. */
function unreachable(
  remote: RemoteNode,
  prefix: RemotePrefix,
  { why, fix = defaultFix }: Refusal,
): KernelFailure {
  return {
    what: `node ${remote.name}`,
    code: "OVERLAY_REMOTE_UNREACHABLE",
    ...withFix(`route ${prefix.cidr} of network ${prefix.network} to node ${remote.name}: ${why}`, fix),
  };
}

function foreignDevice({ kind, name }: DeviceLink): KernelFailure {
  return {
    what: `link ${name}`,
    code: "OVERLAY_NAME_TAKEN",
    ...withFix(
      `create ${kind} device ${name}: the name belongs to a link of another program`,
      "rename or delete it",
    ),
  };
}
