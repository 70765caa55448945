/**
 * Who reaches what under default settings. The verdicts come from the product: `desiredOf` applies the defaults to a model of a new
 * fabric, and `isolationRefuses` judges each connection on both nodes. test/e2e/default-reach.test.ts compares them with packets.
 */
import { type Ip, parseCidr, parseIp } from "../../base/addr/index.ts";
import { tenantLabel } from "../../base/tenancy/index.ts";
import { desiredOf, readFabricView } from "../../daemon/agent/dataplane/fabric-view.ts";
import { isolationRefuses } from "../../features/conntrack/kernel/refused-flow.ts";
import { defineNetwork, ipamKeys, type NetworkSpec } from "../../ipam/index.ts";
import type { FabricSelf } from "../../overlay/index.ts";
import { nodesPrefix } from "../../registry/index.ts";
import { levelKey, levels } from "../../store/index.ts";

const ofTenant = (tenant: string) => ({ labels: { [tenantLabel]: tenant } });
const settings = {
  shop: {},
  lab: { policy: "open" },
  common: { policy: "shared" },
  vault: { policy: "internal" },
  physics: ofTenant("physics"),
  office: {},
  forum: { policy: "open" },
  library: { policy: "shared" },
  safe: { policy: "internal" },
  "physics-lab": ofTenant("physics"),
  genomics: ofTenant("genomics"),
} as const;
export type NetworkName = keyof typeof settings;

export const networks = Object.entries(settings).map(
  ([name, spec], i): NetworkSpec => ({
    name,
    pools: [{ cidr: `10.${100 + i}.0.0/16` }, { cidr: `fd10:${i}::/64` }],
    ...spec,
  }),
);

export interface Sender {
  readonly title: string;
  readonly kind: "container" | "node" | "bridge" | "machine" | "revoked" | "routed";
  readonly network?: NetworkName;
}

export interface Receiver {
  readonly title: string;
  readonly kind: "own" | "container" | "published" | "node" | "bridge" | "site" | "internet" | "metadata";
  readonly network?: NetworkName;
}

export const senders: readonly Sender[] = [
  { title: "a container in an isolated network", kind: "container", network: "shop" },
  { title: "a container in an open network", kind: "container", network: "lab" },
  { title: "a container in a shared network", kind: "container", network: "common" },
  { title: "a container in an internal network", kind: "container", network: "vault" },
  { title: "a container of a tenant", kind: "container", network: "physics" },
  { title: "a program on a node of the operator", kind: "node" },
  { title: "a container on one of Docker's bridges", kind: "bridge" },
  { title: "a program on a tenant's machine", kind: "machine" },
  { title: "a revoked node", kind: "revoked" },
  { title: "another machine with a route to a node", kind: "routed" },
];

export const receivers: readonly Receiver[] = [
  { title: "its own network", kind: "own" },
  { title: "another isolated network", kind: "container", network: "office" },
  { title: "another open network", kind: "container", network: "forum" },
  { title: "another shared network", kind: "container", network: "library" },
  { title: "another internal network", kind: "container", network: "safe" },
  { title: "another network of its tenant", kind: "container", network: "physics-lab" },
  { title: "another tenant", kind: "container", network: "genomics" },
  { title: "a published port of the operator", kind: "published", network: "office" },
  { title: "a program on a node", kind: "node" },
  { title: "Docker's bridges", kind: "bridge" },
  { title: "private addresses of the site", kind: "site" },
  { title: "the Internet", kind: "internet" },
  { title: "the metadata of clouds", kind: "metadata" },
];

/** The receivers are on `h1`, and the senders on `h2`. Each node has the block with its number in every network. */
const nodes = { h1: {}, h2: {}, machine: { tenant: "physics" }, revoked: { isRevoked: true } };
type NodeName = keyof typeof nodes;
const numberOf = (node: NodeName) => Object.keys(nodes).indexOf(node) + 1;
const hostAddress = (node: NodeName) => parseIp(`192.0.2.${numberOf(node)}`);
const blockOf = (network: string, node: NodeName) =>
  `10.${100 + Object.keys(settings).indexOf(network)}.${numberOf(node)}`;
const addressIn = (network: string, node: NodeName, last = 2) => parseIp(`${blockOf(network, node)}.${last}`);
const outside = {
  bridge: "172.17.0.2",
  site: "192.168.5.7",
  internet: "198.51.100.7",
  metadata: "169.254.77.1",
};

const view = readFabricView(
  new Map<string, unknown>([
    [levelKey, levels.own],
    ...networks.map((spec) => [ipamKeys.network(spec.name), defineNetwork(spec, 0)] as const),
    ...(Object.keys(nodes) as NodeName[]).flatMap((node): [string, unknown][] => [
      [nodesPrefix + node, { name: node, fabric: { underlay: [hostAddress(node)], ...nodes[node] } }],
      ...networks.map(({ name: network }): [string, unknown] => {
        const cidr = parseCidr(`${blockOf(network, node)}.0/24`);
        return [ipamKeys.block(network, cidr), { node, network, cidr }];
      }),
    ]),
  ]),
);

function factsOf(node: NodeName) {
  const self = { name: node, underlay: [hostAddress(node)] } as unknown as FabricSelf;
  return {
    ...desiredOf(view, self, []),
    floor: { machines: [hostAddress("h1"), hostAddress("h2")], apis: [], remotePorts: [] },
    serviceRanges: [],
    bridgeSubnets: [parseCidr("172.17.0.0/16")],
    hostAddresses: new Set([hostAddress(node), addressIn("shop", node, 1)]),
    isLeased: (ip: Ip) => ip.startsWith("10.") && ip.split(".")[2] === String(numberOf(node)),
  };
}

function sourceOf({ kind, network = "shop" }: Sender): Ip {
  if (kind === "container") return addressIn(network, "h2");
  if (kind === "node") return addressIn(network, "h2", 1);
  if (kind === "machine") return addressIn("physics", kind, 1);
  if (kind === "revoked") return addressIn(network, kind, 1);
  return parseIp(kind === "bridge" ? outside.bridge : "203.0.113.9");
}

/** Returns undefined where Heddle has no say, or where the sender has no such network. */
export function reachesByDefault(from: Sender, to: Receiver): boolean | undefined {
  const isTenants = from.kind === "machine" || from.network === "physics";
  if (to.network === "physics-lab" && !isTenants) return undefined;
  if (from.kind !== "container" && to.kind !== "container" && to.kind !== "published") return undefined;
  const network = to.network ?? from.network ?? "";
  const isPublished = to.kind === "published";
  const destination =
    to.kind === "own" || to.kind === "container"
      ? addressIn(network, "h1")
      : to.kind === "published" || to.kind === "node"
        ? hostAddress("h1")
        : parseIp(outside[to.kind]);
  const sent = { protocol: "tcp", source: sourceOf(from), destination, port: 80, mayBeOld: false } as const;
  const isOnNode = ["container", "node", "bridge"].includes(from.kind);
  if (isOnNode && isolationRefuses(sent, factsOf("h2"))) return false;
  const atReceiver = factsOf("h1");
  // Only the rules in the kernel know whether iptables admits a routed client.
  const isClosed = atReceiver.networks.find(({ name }) => name === network)?.routedClients !== undefined;
  if (from.kind === "routed" && isClosed && !isPublished) return false;
  // A published port is called from the address of the sender's machine.
  const translated = {
    source: parseIp("203.0.113.9"),
    destination: addressIn(network, "h1"),
    dialled: destination,
  };
  return !isolationRefuses({ ...sent, ...(isPublished && translated) }, atReceiver);
}
