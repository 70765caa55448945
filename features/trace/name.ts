/** Looks up the name of a target as the sending container would, with the instances behind it. */
import { familyOf, type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import { type ExplainQuestion, type Explanation, typeNumber } from "../../dns/index.ts";
import type { NameFacts } from "./facts.ts";

const ednsBytes = 1232;
const addressTypes = ["A", "AAAA"] as const;

/** @throws DNS_INVALID_NAME */
export async function readName(
  name: string,
  client: Ip,
  explain: (question: ExplainQuestion) => Promise<Explanation>,
): Promise<NameFacts> {
  let first: NameFacts | undefined;
  for (const type of addressTypes) {
    const question = { name, type: typeNumber(type) ?? 1, client, transport: "udp", ednsBytes } as const;
    const { reply, choices, hidden = [] } = await explain(question);
    const addresses = reply.answers.flatMap((record) => {
      const fields = record.split(/\s+/);
      const value = fields.at(-1) ?? "";
      return fields.includes(type) && isIp(value) ? [parseIp(value)] : [];
    });
    const instances = choices.flatMap((choice) => choice.instances);
    const found = { name, client, meaning: reply.meaning, addresses, instances, hidden };
    if (addresses.length > 0) return found;
    first ??= found;
  }
  return first as NameFacts;
}

export interface NameTarget {
  readonly ip: Ip;
  readonly port?: number;
}

/**
 * Returns every address that clients of the name may get, those of this answer first. Without any, returns that of one
 * instance, so that the trace can go on behind a failed check.
 */
export function targetsOf({ addresses, instances }: NameFacts): readonly NameTarget[] {
  const reached = instances.filter(({ verdict }) => verdict !== "other-network");
  const placed = (reached.length > 0 ? reached : instances)
    .filter(({ address }) => isIp(address))
    .map(({ address, port, verdict }) => ({
      target: { ip: parseIp(address), ...(port > 0 && { port }) },
      isOffered: verdict === "named" || verdict === "panic" || verdict === "subset",
    }));
  const [first] = addresses;
  if (first === undefined) return placed.slice(0, 1).map(({ target }) => target);
  const offered = placed.flatMap(({ target, isOffered }) => (isOffered ? [target] : []));
  const answered = addresses.map((ip) => offered.filter((target) => target.ip === ip));
  // DNS may answer with other addresses of the instances, for example those of the other family.
  if (answered.some((targets) => targets.length === 0))
    return addresses.map((ip, index) => answered[index]?.[0] ?? { ip });
  const others = offered.filter(({ ip }) => !addresses.includes(ip) && familyOf(ip) === familyOf(first));
  return [...answered.flat(), ...others];
}
