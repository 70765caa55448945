/** Looks up the name of a target as the sending container would, with the instances behind it. */
import { type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import { type ExplainQuestion, type Explanation, typeNumber } from "../../../dns/index.ts";
import type { NameFacts } from "./facts.ts";

const ednsBytes = 1232;
const addressTypes = ["A", "AAAA"] as const;
/** Maximum number of instances in the facts. */
const instancesMax = 50;

/** @throws DNS_INVALID_NAME */
export async function readName(
  name: string,
  client: Ip,
  explain: (question: ExplainQuestion) => Promise<Explanation>,
): Promise<NameFacts> {
  let first: NameFacts | undefined;
  for (const type of addressTypes) {
    const question = { name, type: typeNumber(type) ?? 1, client, transport: "udp", ednsBytes } as const;
    const { reply, choices } = await explain(question);
    const addresses = reply.answers.flatMap((record) => {
      const fields = record.split(/\s+/);
      const value = fields.at(-1) ?? "";
      return fields.includes(type) && isIp(value) ? [parseIp(value)] : [];
    });
    const instances = choices.flatMap((choice) => choice.instances).slice(0, instancesMax);
    const found = { name, meaning: reply.meaning, addresses, instances };
    if (addresses.length > 0) return found;
    first ??= found;
  }
  return first as NameFacts;
}

/** An address of the name. Without any, that of an instance, so that the trace can go on behind a failed check. */
export function targetOf({
  addresses,
  instances,
}: NameFacts): { readonly ip: Ip; readonly port?: number } | undefined {
  const [
    ip = instances
      .map(({ address }) => address)
      .filter(isIp)
      .map(parseIp)[0],
  ] = addresses;
  if (ip === undefined) return undefined;
  const port = instances.find(({ address }) => isIp(address) && parseIp(address) === ip)?.port ?? 0;
  return { ip, ...(port > 0 && { port }) };
}
