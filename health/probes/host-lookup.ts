/**
 * Looks up the host name of a check, so that a slow name delays no other.
 *
 * The system's resolver knows every source of nsswitch.conf(5). But Node runs only two of its lookups at a time, and cannot
 * cancel one. Checks therefore use one of these two places, and leave the other to the agent. A name that does not get the
 * place soon is looked up directly, in /etc/hosts and then in DNS. So is every name of a tenant's or a container's check.
 */
import { type LookupAddress, NODATA, NOTFOUND } from "node:dns";
import { lookup, Resolver } from "node:dns/promises";
import { readFile } from "node:fs/promises";
import { isIP } from "node:net";
import { waitAtMost } from "../../base/clock/index.ts";
import { type ProbeContext, probeFailed } from "./probe.ts";

/** Time for which a name waits for the place. Nobody waits for a lookup that is older. */
const systemWaitMs = 100;

/** The lookup that has the place. Runs for the same name share it. */
let current:
  | { readonly host: string; readonly sinceMs: number; readonly found: Promise<LookupAddress[]> }
  | undefined;

/** Returns at least one address, the preferred ones first. @throws why there is none */
export async function lookUpHost(host: string, context: ProbeContext): Promise<readonly LookupAddress[]> {
  if (context.allowed) return lookUpDirectly(host, context);
  const { clock } = context;
  const askedMs = clock.monotonicMs();
  while (current && current.host !== host) {
    const leftMs = Math.min(askedMs, current.sinceMs) + systemWaitMs - clock.monotonicMs();
    if (leftMs <= 0) return lookUpDirectly(host, context);
    await waitAtMost(clock, leftMs, Promise.allSettled([current.found]));
  }
  current ??= {
    host,
    sinceMs: clock.monotonicMs(),
    found: lookup(host, { all: true, order: "verbatim" }).finally(() => {
      current = undefined;
    }),
  };
  return current.found;
}

async function lookUpDirectly(host: string, { scope }: ProbeContext): Promise<readonly LookupAddress[]> {
  const listed = addressesInHosts(host, await readOrEmpty("/etc/hosts"));
  if (listed.length > 0) return listed.map(withFamily);
  let cause = "ENOTFOUND";
  for (const name of searchedNames(host, await readOrEmpty("/etc/resolv.conf"))) {
    const resolver = new Resolver();
    scope.defer(() => resolver.cancel());
    const failed = ({ code = cause }: NodeJS.ErrnoException) => {
      if (code !== NOTFOUND && code !== NODATA) cause = code;
      return [];
    };
    const found = await Promise.all(
      [resolver.resolve4(name), resolver.resolve6(name)].map((query) => query.catch(failed)),
    );
    if (found.flat().length > 0) return found.flat().map(withFamily);
  }
  throw probeFailed(`look up ${host}: ${cause}`);
}

/** Returns the addresses of a name in the text of hosts(5). */
export function addressesInHosts(host: string, hosts: string): string[] {
  const name = host.toLowerCase();
  const lines = hosts.toLowerCase().split("\n");
  return lines
    .filter((line) => line.includes(name))
    .map(wordsOf)
    .flatMap(([address = "", ...names]) => (isIP(address) !== 0 && names.includes(name) ? [address] : []));
}

/** Returns the names that a lookup tries in turn, by `search`, `domain` and `ndots` in the text of resolv.conf(5). */
export function searchedNames(host: string, resolvConf: string): string[] {
  if (host.endsWith(".")) return [host];
  const lines = resolvConf.split("\n").map(wordsOf);
  const [, ...domains] = lines.findLast(([keyword]) => keyword === "search" || keyword === "domain") ?? [];
  const options = lines.filter(([keyword]) => keyword === "options").flat();
  const dots = Number(options.findLast((option) => option.startsWith("ndots:"))?.slice("ndots:".length) ?? 1);
  const longer = domains.filter((domain) => domain !== ".").map((domain) => `${host}.${domain}`);
  return host.split(".").length > dots ? [host, ...longer] : [...longer, host];
}

function wordsOf(line: string): string[] {
  return line.replace(/#.*/s, "").trim().split(/\s+/);
}

function withFamily(address: string): LookupAddress {
  return { address, family: isIP(address) };
}

/** The system's resolver also takes an unreadable file for an empty one. */
function readOrEmpty(path: string): Promise<string> {
  return readFile(path, "latin1").catch(() => "");
}
