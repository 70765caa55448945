/**
 * The table `inet heddle_ended`, which refuses the packets of single flows in both directions. Deleting a flow from
 * conntrack does not end it: the server's next packet would open it again, as a flow in the direction that policies allow.
 *
 * TCP gets a reset, so that the programs notice. A packet that opens a new connection passes, as does every tracked flow.
 * The table exists only while it has elements.
 */
import { familyOf } from "../../base/addr/index.ts";
import type { Flow } from "../../kernel/index.ts";
import { recordChain, refusalChainsText, refusalMark } from "../nft/refusals.ts";
import { baseChain, families, type Script, endedTable as table } from "../policy/script.ts";

/** Before the chain `forward` of `inet heddle`, which would drop an invalid segment without a reset. */
const priority = -160;
const protocols = ["tcp", "udp"] as const;

/** Returns the set and the elements that refuse a flow, as the hooks after routing see its packets. */
export function endedElements({ protocol, original, reply }: Flow): readonly (readonly [string, string])[] {
  const set = `${protocol}_flows${familyOf(original.source)}`;
  const sent = { ...original, destination: reply.source, destinationPort: reply.sourcePort };
  const text = ({ source, sourcePort, destination, destinationPort }: Flow["reply"]) =>
    `${source} . ${sourcePort} . ${destination} . ${destinationPort}`;
  return [sent, reply].map((tuple) => [set, text(tuple)]);
}

/** Creates the table unless it exists, and adds elements for so many seconds. */
export function endedScript(
  elements: readonly (readonly [set: string, element: string, seconds: number])[],
): Script {
  const sets = protocols.flatMap((protocol) => families.map((family) => ({ protocol, ...family })));
  const hooks = ["forward", "input", "output"];
  const refusal = `counter meta mark set ${refusalMark("ended")} goto`;
  return [
    `add table ${table}`,
    `flush table ${table}`,
    ...refusalChainsText(table),
    `add chain ${table} reset_sender`,
    `add rule ${table} reset_sender jump ${recordChain}`,
    `add rule ${table} reset_sender meta l4proto tcp reject with tcp reset`,
    `add chain ${table} ended`,
    `add rule ${table} ended tcp flags & (syn | rst) != 0 accept`,
    ...sets.flatMap(({ protocol, family, ip, type }) => [
      `add set ${table} ${protocol}_flows${family} { type ${type} . inet_service . ${type} . inet_service; flags timeout; }`,
      `add rule ${table} ended ${ip} saddr . ${protocol} sport . ${ip} daddr . ${protocol} dport @${protocol}_flows${family} ${refusal} ${protocol === "tcp" ? "reset_sender" : "refuse"}`,
    ]),
    ...hooks.flatMap((hook) =>
      baseChain(table, { name: hook, hook, priority }, ["ct state new,invalid goto ended"]),
    ),
    ...[...Map.groupBy(elements, ([set]) => set)].map(
      ([set, ofSet]) =>
        `add element ${table} ${set} { ${ofSet.map(([, element, seconds]) => `${element} timeout ${seconds}s`).join()} }`,
    ),
  ];
}
