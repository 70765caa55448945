/**
 * What tenants may reach on a node: its HTTPS API, and their own published ports. A node publishes these as the tags of
 * internal records, so they pass servers of any release and end with the node. Released tags stay:
 *
 *   https PORT [ADDRESS]
 *   PROTOCOL HOST_PORT CONTAINER_ADDRESS CONTAINER_PORT [HOST_ADDRESS]
 */
import { type Ip, isIp, isLoopback, parseIp } from "../../../base/addr/index.ts";
import type { PublishedPort, TenantFloor } from "../../../overlay/index.ts";
import { containerNameKind, type ServiceRecord } from "../../../registry/index.ts";

export interface Openings {
  readonly api: TenantFloor["ownApi"];
  readonly ports: readonly PublishedPort[];
}

/** Its dot keeps it apart from names that DNS can query. */
export const openingsService = "openings.tenants";
/** Earlier releases, too, refuse this prefix to their clients. */
const idPrefix = "heddle-released:tenant-openings:";
const tagsPerRecord = 32;

export function openingRecords(node: string, { api, ports }: Openings): readonly ServiceRecord[] {
  const isOuter = (ip: Ip | undefined) => ip === undefined || !isLoopback(ip);
  const tags = [
    ...(api && isOuter(api.ip) ? [["https", api.port, api.ip]] : []),
    ...ports
      .filter(({ hostIp }) => isOuter(hostIp))
      .map(({ protocol, hostPort, ip, port, hostIp }) => [protocol, hostPort, ip, port, hostIp]),
  ].map((words) => words.join(" ").trim());
  return Array.from({ length: Math.ceil(tags.length / tagsPerRecord) }, (_, i) => ({
    node,
    id: idPrefix + i,
    name: openingsService,
    kind: containerNameKind,
    tags: tags.slice(i * tagsPerRecord, (i + 1) * tagsPerRecord),
    address: "",
    port: 0,
    meta: {},
    weights: { passing: 1, warning: 1 },
    enableTagOverride: false,
    taggedAddresses: {},
  }));
}

/** Skips invalid tags, because one of them would make nft refuse the whole table. */
export function readOpenings(records: readonly Pick<ServiceRecord, "tags">[]): Openings {
  let api: Openings["api"];
  const ports: PublishedPort[] = [];
  for (const tag of records.flatMap(({ tags }) => tags)) {
    const [kind, first = "", ip = "", second = "", hostIp = ""] = tag.split(" ");
    if (!isPort(first)) continue;
    if (kind === "https") api = { ...(isIp(ip) && { ip: parseIp(ip) }), port: Number(first) };
    if ((kind !== "tcp" && kind !== "udp" && kind !== "sctp") || !isIp(ip) || !isPort(second)) continue;
    if (hostIp !== "" && (!isIp(hostIp) || hostIp.includes(":") !== ip.includes(":"))) continue;
    const at = hostIp !== "" && { hostIp: parseIp(hostIp) };
    ports.push({ protocol: kind, ...at, hostPort: Number(first), ip: parseIp(ip), port: Number(second) });
  }
  return { api, ports };
}

function isPort(text: string): boolean {
  return /^[1-9]\d{0,4}$/.test(text) && Number(text) <= 65_535;
}
