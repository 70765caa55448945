/**
 * The hook by which network policies take part in lookups of outside names. Every question passes it before the forwarder
 * and its cache, and every forwarded answer before it is encoded, so transport and truncation make no difference. Cached
 * responses of the fast path never contain forwarded records.
 */
import { type Ip, ipFromBytes } from "../../base/addr/index.ts";
import type { Message } from "../wire/message.ts";
import { lowerName } from "../wire/name.ts";
import { classIn, rcodes, typeNumbers } from "../wire/numbers.ts";
import type { Rdata } from "../wire/rdata-layout.ts";

export interface AnsweredAddress {
  readonly ip: Ip;
  readonly ttlSeconds: number;
}

interface Answer {
  /** `failed`: the server did not say whether the name exists. */
  readonly outcome: "exists" | "missing" | "failed";
  /** The targets of the CNAME chain, in its order. Each has the smallest TTL on the way to it. */
  readonly aliases: readonly { readonly name: string; readonly ttlSeconds: number }[];
  /** The addresses at the end of the chain, also the hints of its SVCB and HTTPS records. */
  readonly addresses: readonly AnsweredAddress[];
}

/** Receives the answer to a question, if there is one. The reply waits for it. */
export type AnswerListener = (answer: Answer) => Promise<void>;

/** Names are in lower case, with the escapes of wire/name.ts. */
export interface LookupGuard {
  /** Resolves to undefined if the client must not ask for the name. */
  begin(client: Ip, name: string): Promise<AnswerListener | undefined>;
  /** Returns true if the client reaches some addresses only after it has asked for their names. */
  admitsByName?(client: Ip): boolean;
  /** Returns the same decision, without counting or recording anything. `audited`: only audit policies lack the name. */
  judge(client: Ip, name: string): Promise<"allowed" | "audited" | "refused">;
}

export const ignoreAnswer: AnswerListener = async () => undefined;

/**
 * Follows the CNAME chain that starts at the name. Other records are ignored, or the server of one name could supply
 * addresses in the name of another. Each owner is visited once, so the size of the message bounds the work.
 */
export function readAnswer({ rcode, answers }: Pick<Message, "rcode" | "answers">, name: string): Answer {
  if (rcode !== rcodes.NOERROR)
    return { outcome: rcode === rcodes.NXDOMAIN ? "missing" : "failed", aliases: [], addresses: [] };
  const records = Map.groupBy(
    answers.filter((record) => record.class === classIn),
    (record) => lowerName(record.name),
  );
  const aliases: Answer["aliases"][number][] = [];
  for (let owner = lowerName(name); ;) {
    const owned = records.get(owner) ?? [];
    records.delete(owner);
    const alias = owned.find(({ data }) => data.kind === "CNAME");
    if (alias?.data.kind !== "CNAME") {
      const addresses = owned.flatMap(({ data, ttlSeconds }) =>
        addressesIn(data).map((ip) => ({ ip, ttlSeconds })),
      );
      return { outcome: "exists", aliases, addresses };
    }
    owner = lowerName(alias.data.target);
    aliases.push({
      name: owner,
      ttlSeconds: Math.min(alias.ttlSeconds, aliases.at(-1)?.ttlSeconds ?? Infinity),
    });
  }
}

/**
 * Leaves out the addresses of other names that came with an answer, such as those of the targets of SRV and MX records.
 * `readAnswer` must ignore them, so a client that used them would be refused. Without them, it asks for those names.
 */
export function withoutAdditionalAddresses(message: Message): Message {
  return {
    ...message,
    additionals: message.additionals.filter(({ data }) => addressesIn(data).length === 0),
  };
}

function addressesIn(data: Rdata): readonly Ip[] {
  if (data.kind === "A" || data.kind === "AAAA") return [data.address];
  const isBinding =
    data.kind === "UNKNOWN" && (data.type === typeNumbers.SVCB || data.type === typeNumbers.HTTPS);
  return isBinding ? hintsIn(Buffer.from(data.bytes)) : [];
}

/** The size of an address, by the keys `ipv4hint` and `ipv6hint`. */
const hintBytes: Readonly<Record<number, number>> = { 4: 4, 6: 16 };

/** The record has a priority, an uncompressed name, and parameters with key and length (RFC 9460, sections 2.2 and 7.3). */
function hintsIn(bytes: Buffer): readonly Ip[] {
  const hints: Ip[] = [];
  let at = 2;
  while (bytes[at]) at += bytes.readUInt8(at) + 1;
  for (at += 1; at + 4 <= bytes.length; at += 4 + bytes.readUInt16BE(at + 2)) {
    const size = hintBytes[bytes.readUInt16BE(at)];
    const value = bytes.subarray(at + 4, at + 4 + bytes.readUInt16BE(at + 2));
    for (let start = 0; size && start + size <= value.length; start += size)
      hints.push(ipFromBytes(value.subarray(start, start + size)));
  }
  return hints;
}
