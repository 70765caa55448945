/**
 * The table `inet heddle_ended`, which refuses the packets of single flows in both directions. Deleting a flow from
 * conntrack does not end it: the server's next packet would open it again, as a flow in the direction that policies allow.
 *
 * TCP gets a reset, so that the programs notice. A packet that opens a new connection passes, as does every tracked flow.
 * The table exists only while it has elements.
 */
import { familyOf, ipToBytes } from "../../../base/addr/index.ts";
import type { Flow, FlowTuple } from "../../../kernel/index.ts";
import {
  baseChain,
  families,
  namedSet,
  recordChain,
  refusalChainsText,
  refusalMark,
  refusalRecording,
  regularChain,
  type Table,
} from "../../../overlay/index.ts";
import { declared } from "../declared.ts";

/** Before the chain `forward` of `inet heddle`, which would drop an invalid segment without a reset. */
const priority = -160;
const protocols = ["tcp", "udp"] as const;

/** Returns the set and the keys that refuse a flow, as the hooks after routing see its packets. */
export function endedElements({
  protocol,
  original,
  reply,
}: Flow): readonly (readonly [set: string, key: Buffer])[] {
  const set = `${protocol}_flows${familyOf(original.source)}`;
  const sent = { ...original, destination: reply.source, destinationPort: reply.sourcePort };
  const port = (number: number) => Uint8Array.of(number >> 8, number & 0xff, 0, 0);
  const keyOf = ({ source, sourcePort, destination, destinationPort }: FlowTuple) =>
    Buffer.concat([ipToBytes(source), port(sourcePort), ipToBytes(destination), port(destinationPort)]);
  return [sent, reply].map((tuple) => [set, keyOf(tuple)]);
}

const sets = protocols.flatMap((protocol) => families.map((family) => ({ protocol, ...family })));
const refusal = `counter meta mark set ${refusalMark("ended")} goto`;

export const endedTable: Table = {
  ...declared.tables.ended,
  parts: [
    ...refusalChainsText,
    ...sets.map(({ protocol, family, type }) =>
      namedSet(
        `${protocol}_flows${family}`,
        `${type} . inet_service . ${type} . inet_service; flags timeout`,
      ),
    ),
    regularChain("reset_sender", [`jump ${recordChain}`, "meta l4proto tcp reject with tcp reset"]),
    regularChain("ended", [
      "tcp flags & (syn | rst) != 0 accept",
      ...sets.map(
        ({ protocol, family, ip }) =>
          `${ip} saddr . ${protocol} sport . ${ip} daddr . ${protocol} dport @${protocol}_flows${family} ${refusal} ${protocol === "tcp" ? "reset_sender" : "refuse"}`,
      ),
    ]),
    ...["forward", "input", "output"].map((hook) =>
      baseChain({ name: hook, hook, priority }, ["ct state new,invalid goto ended"]),
    ),
  ],
  recording: refusalRecording,
};
