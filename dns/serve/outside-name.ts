/**
 * Tells whether a container's query would have an answer without Heddle, from the upstream servers or by the container's
 * search domains. The resolver asks only before it would hide or delay such an answer
 * (docs/guides/dns.md#names-inside-containers).
 *
 * A name in a domain with a wildcard (RFC 4592) does not count, because one `*.example.com` among the search domains would
 * otherwise take every name away. The addresses decide nothing: a wildcard's may change with each query, and the owner of a
 * public name chooses them.
 *
 * Cost: two queries per name that the client itself would try, and two more for one that exists, all through the forwarder's
 * cache.
 */
import type { Ip } from "../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../base/clock/index.ts";
import { hiddenTypes } from "../resolver/neighbour-addresses.ts";
import type { OutsideName } from "../resolver/neighbours.ts";
import type { Message, Question } from "../wire/message.ts";
import { lowerName } from "../wire/name.ts";
import { rcodes, typeNumbers } from "../wire/numbers.ts";
import { type LookupGuard, readAnswer } from "./lookup-guard.ts";

interface Upstreams {
  forward(
    question: Question,
    bits: { readonly checkingDisabled: boolean; readonly dnssecOk: boolean },
    client?: Ip,
    asker?: Ip,
  ): Promise<{ readonly message: Message }>;
  hasServerFor(name: string): boolean;
  asksResolved(name: string): boolean;
}

interface Sources {
  readonly forwarderOf: (client: Ip) => Upstreams | undefined;
  readonly mayForward: (client: Ip) => boolean;
  readonly guard?: LookupGuard | undefined;
  readonly clock: Clock;
  readonly outsideNameMs: number;
  readonly searchDomainsOf?: ((client: Ip) => Promise<readonly string[]>) | undefined;
}

const { A, AAAA } = typeNumbers;

/** Nobody can register a name below these (RFC 6761, RFC 6762 appendix G, RFC 8375). */
const privateDomains = "corp home home.arpa internal intranet lan local localdomain private test".split(" ");

/** Never rejects. A server that fails or is late counts as one that lacks the name. */
export async function findOutsideName(
  sources: Sources,
  question: Question,
  client: Ip,
): Promise<OutsideName> {
  const { forwarderOf, mayForward, guard, clock, outsideNameMs, searchDomainsOf } = sources;
  const forwarder = forwarderOf(client);
  if (!forwarder || !mayForward(client)) return "missing";
  const ask = async (name: string, type: number) => {
    const bits = { checkingDisabled: false, dnssecOk: false };
    return (await forwarder.forward({ ...question, name, type }, bits, undefined, client)).message;
  };
  const mayAsk = async (name: string) =>
    forwarder.hasServerFor(name) &&
    // systemd-resolved would search the LAN for seconds.
    (name.includes(".") || !forwarder.asksResolved(name)) &&
    (await guard?.judge(client, name)) !== "refused";
  /** One family is enough, because some servers never answer for the other one (RFC 4074). */
  const hasAddress = async (name: string) => {
    const found = [A, AAAA].map((type) =>
      ask(name, type).then(
        (message) => readAnswer(message, name).addresses.length > 0,
        () => false,
      ),
    );
    const first = await Promise.race(found);
    return first || (await Promise.all(found)).includes(true);
  };
  const name = lowerName(question.name);
  // These types must all agree on whose name it is.
  const isByAddress = hiddenTypes.has(question.type);
  const judge = async (candidate: string): Promise<OutsideName> => {
    if (!(await mayAsk(candidate))) return "missing";
    if (!isByAddress) {
      const { rcode, answers } = await ask(candidate, question.type);
      return rcode === rcodes.NOERROR && answers.length > 0 ? "exists" : "missing";
    }
    if (!(await hasAddress(candidate)) || (await hasAddress(candidate.replace(/^[^.]+/, "*"))))
      return "missing";
    const isOfSite = [...domains, ...privateDomains].some((domain) => candidate.endsWith(`.${domain}`));
    return isOfSite || !candidate.includes(".") ? "exists" : "public";
  };
  const domains = isByAddress ? ((await searchDomainsOf?.(client)) ?? []) : [];
  let isAwaited = true;
  const search = async () => {
    for (const candidate of candidatesOf(name, domains)) {
      const verdict = await judge(candidate).catch(() => "missing" as const);
      if (verdict !== "missing" || !isAwaited) return verdict;
    }
    return undefined;
  };
  const found = await waitAtMost(clock, outsideNameMs, search());
  isAwaited = false;
  return found ?? "missing";
}

/** Returns the name, and those that the client's search tries after it. The name may be a step of that search already. */
function candidatesOf(name: string, domains: readonly string[]): readonly string[] {
  const at = domains.findIndex((domain) => name.endsWith(`.${domain}`));
  const typed = at < 0 ? name : name.slice(0, -`.${domains[at]}`.length);
  return [name, ...domains.slice(at + 1).map((domain) => `${typed}.${domain}`)];
}
