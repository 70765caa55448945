/**
 * The hook by which network policies take part in lookups of outside names. Every question passes it before the forwarder
 * and its cache, and every forwarded answer before it is encoded, so transport and truncation make no difference. Cached
 * responses of the fast path never contain forwarded records.
 */
import type { Ip } from "../../base/addr/index.ts";
import { classIn, lowerName, type Message, rcodes } from "../wire/index.ts";

export interface AnsweredAddress {
  readonly ip: Ip;
  readonly ttlSeconds: number;
}

/** Receives the addresses of an answer. The reply waits for it. */
export type AnswerListener = (addresses: readonly AnsweredAddress[]) => Promise<void>;

/** Names are in lower case, with the escapes of wire/name.ts. */
export interface LookupGuard {
  /** Resolves to undefined if the client must not ask for the name. */
  begin(client: Ip, name: string): Promise<AnswerListener | undefined>;
  /** Returns the same decision, without counting or recording anything. `audited`: only audit policies lack the name. */
  judge(client: Ip, name: string): Promise<"allowed" | "audited" | "refused">;
}

export const ignoreAnswer: AnswerListener = async () => undefined;

/** Maximum number of CNAMEs that lead to an address. */
const aliasesMax = 16;

/**
 * Returns the addresses at the end of the CNAME chain that starts at the name. Other records are ignored, or the server of
 * one name could supply addresses in the name of another.
 */
export function answeredAddresses({ rcode, answers }: Message, name: string): readonly AnsweredAddress[] {
  if (rcode !== rcodes.NOERROR) return [];
  const records = Map.groupBy(
    answers.filter((record) => record.class === classIn),
    (record) => lowerName(record.name),
  );
  let owned = records.get(lowerName(name)) ?? [];
  for (let aliases = 0; aliases <= aliasesMax; aliases++) {
    const alias = owned.find(({ data }) => data.kind === "CNAME")?.data;
    if (alias?.kind !== "CNAME")
      return owned.flatMap(({ data, ttlSeconds }) =>
        data.kind === "A" || data.kind === "AAAA" ? [{ ip: data.address, ttlSeconds }] : [],
      );
    owned = records.get(lowerName(alias.target)) ?? [];
  }
  return [];
}
