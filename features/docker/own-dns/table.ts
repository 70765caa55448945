/**
 * The table in a container's namespace that takes its queries before Docker's resolver gets them. The element of its set expires,
 * so Docker answers again when the agent is gone.
 */
import { ipToBytes, parseIp } from "../../../base/addr/index.ts";
import type { TimedElement } from "../../../kernel/index.ts";
import { baseChain, namedSet, oneGroup, regularChain, type Table } from "../../../overlay/index.ts";
import { declared } from "../declared.ts";
import { ownDnsLimits } from "./limits.ts";

export const dnsPort = 53;
export const logGroup = 7275;
/** Marks the packets of the agent. A container that imitates it only gets Docker's answers. */
export const passedHopLimit = 253;
export const divertedSet = "diverted";

const resolver = parseIp("127.0.0.11");
/** The name follows the headers of UDP and DNS (RFC 1035, 4.1). */
const nameOffset = 20;
const bytesPerMatch = 8;

/**
 * A query is dropped when it arrives on loopback, because a drop at `output` would fail the client's send. Docker's NAT has then changed
 * its port. The answer comes from that port, so conntrack translates it, and a stateful firewall in the container accepts it.
 * @param contested the names for which Docker could give another project's container, and which it therefore never gets
 */
export function ownDnsTable(contested: readonly string[]): Table {
  const first = oneGroup([`${resolver} timeout ${ownDnsLimits.diversionMs / 1000}s`]);
  return {
    ...declared.tables.ownDns,
    parts: [
      namedSet(divertedSet, "ipv4_addr; flags timeout", first),
      regularChain("take", [`ip ttl != ${passedHopLimit} log group ${logGroup}`, "drop"]),
      regularChain("divert", [
        `ip ttl != ${passedHopLimit} ip daddr @${divertedSet} goto take`,
        ...contested.flatMap((name) => [name, `tasks.${name}`]).map((name) => `${asksFor(name)} goto take`),
      ]),
      baseChain({ name: "arrivals", hook: "prerouting", priority: -190 }, [
        `ip daddr ${resolver} iifname "lo" meta l4proto udp ct direction original ct original proto-dst ${dnsPort} goto divert`,
      ]),
    ],
  };
}

export function divertedFor(timeoutMs: number): TimedElement {
  return { key: ipToBytes(resolver), timeoutMs };
}

function asksFor(name: string): string {
  const labels = [...name.split("."), ""].map((label) => Buffer.from(label));
  const wire = Buffer.concat(labels.flatMap((label) => [Uint8Array.of(label.length), label]));
  const matches: string[] = [];
  for (let at = 0; at < wire.length; at += bytesPerMatch) {
    const bytes = wire.subarray(at, at + bytesPerMatch);
    matches.push(`@th,${8 * (nameOffset + at)},${8 * bytes.length} 0x${bytes.toString("hex")}`);
  }
  return matches.join(" ");
}
