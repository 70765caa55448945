/**
 * What tenants may reach on a node: its HTTPS API, and their own published ports. Released tags stay:
 *
 *   https PORT [ADDRESS]
 *   PROTOCOL HOST_PORT CONTAINER_ADDRESS CONTAINER_PORT [HOST_ADDRESS]
 */
import { type Ip, isIp, isLoopback, parseIp } from "../../base/addr/index.ts";
import { defineNodeFact } from "../node-facts.ts";

export interface Openings {
  readonly api: { readonly ip?: Ip; readonly port: number } | undefined;
  readonly ports: readonly OpenPort[];
}

interface OpenPort {
  readonly protocol: "tcp" | "udp" | "sctp";
  /** Absent: every address of the host. */
  readonly hostIp?: Ip;
  readonly hostPort: number;
  readonly ip: Ip;
  readonly port: number;
}

const tagsPerRecord = 32;

export const tenantOpenings = defineNodeFact<Openings>("tenantOpenings", {
  encode(openings) {
    const tags = tagsOf(openings);
    return Array.from({ length: Math.ceil(tags.length / tagsPerRecord) }, (_, i) => ({
      key: `${i}`,
      tags: tags.slice(i * tagsPerRecord, (i + 1) * tagsPerRecord),
    }));
  },
  decode: (records) => readTags(records.flatMap(({ tags }) => tags)),
});

function tagsOf({ api, ports }: Openings): string[] {
  const isOuter = (ip: Ip | undefined) => ip === undefined || !isLoopback(ip);
  return [
    ...(api && isOuter(api.ip) ? [["https", api.port, api.ip]] : []),
    ...ports
      .filter(({ hostIp }) => isOuter(hostIp))
      .map(({ protocol, hostPort, ip, port, hostIp }) => [protocol, hostPort, ip, port, hostIp]),
  ].map((words) => words.join(" ").trim());
}

/** Skips invalid tags, because one of them would make nft refuse the whole table. */
function readTags(tags: readonly string[]): Openings {
  let api: Openings["api"];
  const ports: OpenPort[] = [];
  for (const tag of tags) {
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
