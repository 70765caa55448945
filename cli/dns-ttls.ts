/** Parses `--dns-service-ttl` and `--dns-node-ttl`, which take the values of Consul's `dns_config`. */
import { FabricError } from "../base/errors/index.ts";
import type { TtlPolicy } from "../dns/index.ts";
import { parseGoDuration } from "../registry/index.ts";
import { keyValues } from "./key-values.ts";

export interface TtlFlags {
  readonly dnsServiceTtl?: readonly string[];
  readonly dnsNodeTtl?: string;
}

/** RFC 2181 section 8. */
const ttlMaxSeconds = 0x7fffffff;

/** @throws CLI_USAGE */
export function dnsTtls({ dnsServiceTtl, dnsNodeTtl = "0s" }: TtlFlags): Omit<TtlPolicy, "negativeSeconds"> {
  const option = "--dns-service-ttl";
  const ttls = Object.entries(keyValues(option, dnsServiceTtl));
  return {
    nodeSeconds: secondsOf("--dns-node-ttl", dnsNodeTtl),
    serviceSeconds: Object.fromEntries(
      ttls.map(([name, ttl]) => [name.toLowerCase(), secondsOf(option, ttl)]),
    ),
  };
}

/** Drops a fraction of a second, as Consul does. */
function secondsOf(option: string, text: string): number {
  const seconds = Math.floor((parseGoDuration(text) ?? -1) / 1000);
  if (seconds >= 0 && seconds <= ttlMaxSeconds) return seconds;
  throw new FabricError(
    "CLI_USAGE",
    `read ${option} ${JSON.stringify(text)}: expected a duration, for example 0s or 30s`,
  );
}
