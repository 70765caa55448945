/**
 * The order of the rows of `heddle status`. Operators read from the store down to the host, which is not the order in
 * which the parts open. A row that is not named here follows at the end, in the order of the parts.
 */
import type { ComponentStatus } from "../../api/index.ts";

const serverRows = [
  "process",
  "configuration",
  "settings",
  "recovery",
  "store",
  "etcd",
  "server count",
  "redundancy",
  "registry",
  "sets",
  "control",
  "descriptors",
];
const fabricRows = [
  "links",
  "server",
  "known servers",
  "redundancy",
  "underlay",
  "own address",
  "ipam",
  "overlay",
  "fast path",
  "wireguard",
  "paths",
  "relay",
  "routes",
];
const workloadRows = [
  "containers",
  "cni",
  "service addresses",
  "public addresses",
  "private addresses",
  "policies",
  "egress names",
  "flows",
  "flow log",
  "docker-driver",
];
const catalogRows = ["dns", "names", "catalog-sync", "registrations", "definitions"];
const hostRows = [
  "journal",
  "descriptors",
  "docker",
  "docker dns",
  "bridge filter",
  "bgp",
  "releases",
  "host",
];
/** The agent that stands in for a server has a row `store`, which explains the others. */
const agentRows = ["process", "store", ...fabricRows, ...workloadRows, ...catalogRows, ...hostRows];

export function inStatusOrder(
  rows: readonly ComponentStatus[],
  { hasServer }: { readonly hasServer: boolean },
): readonly ComponentStatus[] {
  const order = hasServer ? [...serverRows, ...agentRows] : agentRows;
  const rank = ({ name }: ComponentStatus) => (order.includes(name) ? order.indexOf(name) : order.length);
  return rows.toSorted((a, b) => rank(a) - rank(b));
}
