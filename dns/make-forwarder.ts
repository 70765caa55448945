/** Creates the forwarder from the options: default servers, servers of individual zones, and limits. */

import { randomInt } from "node:crypto";
import { isIp, parseIp } from "../base/addr/index.ts";
import type { NameServer } from "./client/exchange.ts";
import { ownerOf } from "./client-shares.ts";
import { UpstreamForwarder } from "./forward/forwarder.ts";
import { isOnHost } from "./forward/loop-check.ts";
import type { StubSource } from "./forward/upstream-set.ts";
import { domainOf } from "./naming/naming-scheme.ts";
import type { SettledOptions } from "./options.ts";
import { upstreamServers } from "./upstreams.ts";
import { lowerName, nameLabels } from "./wire/name.ts";

/** @param isSelf returns true for an address that this server listens on, to avoid forwarding to itself */
export function makeForwarder(
  options: SettledOptions,
  forward: NonNullable<SettledOptions["forward"]>,
  isSelf: (server: NameServer) => boolean,
  stubs?: StubSource,
): UpstreamForwarder {
  const { clock, limits, domains } = options;
  const { resolvConf, uplinkConfs, allowed, watch } = forward;
  const source = { resolvConf, uplinkConfs, refreshMs: limits.resolvConfRefreshMs, clock, isSelf };
  const zones = [{ zone: "", servers: forward.servers }, ...forward.zones];
  return new UpstreamForwarder({
    zones: zones.map(({ zone, servers }) => ({ zone, servers: upstreamServers({ servers, ...source }) })),
    ...(stubs && { stubs }),
    isOurs: (name) => domainOf(nameLabels(lowerName(name)), domains) !== undefined,
    clock,
    randomId: () => randomInt(0x10000),
    mixCase: forward.mixCase,
    watch,
    // Questions of other clients are not forwarded, so they cannot cause a loop.
    mayAskUs: (server) => isOnHost(server) || (isIp(server.address) && allowed(parseIp(server.address))),
    loopCheckMs: limits.forwardLoopCheckMs,
    ...(forward.ca !== undefined && { ca: forward.ca }),
    timeoutMs: limits.forwardTimeoutMs,
    triesMax: limits.forwardTriesMax,
    inflightMax: limits.forwardInflightMax,
    ownerOf: (client) => ownerOf(options, client),
    hedgesMax: limits.forwardHedgesMax,
    hedgeMinMs: limits.forwardHedgeMinMs,
    pauseMinMs: limits.forwardRestMinMs,
    pauseMaxMs: limits.forwardRestMaxMs,
    streamIdleMs: limits.forwardStreamIdleMs,
    staleAfterMs: limits.forwardStaleAfterMs,
    staleRetryMs: limits.forwardStaleRetryMs,
    failureMs: limits.forwardFailureMs,
    cache: {
      entriesMax: limits.forwardCacheEntriesMax,
      bytesMax: limits.forwardCacheBytesMax,
      ttlSecondsMax: limits.forwardTtlSecondsMax,
      negativeTtlSecondsMax: limits.forwardNegativeTtlSecondsMax,
      staleSecondsMax: limits.forwardStaleSecondsMax,
      staleTtlSeconds: limits.staleTtlSecondsMax,
    },
  });
}
