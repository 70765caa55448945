/** Creates the forwarders from the options: default servers, servers of individual zones, and limits. */

import { randomInt } from "node:crypto";
import { type Ip, isIp, parseIp } from "../base/addr/index.ts";
import type { NameServer } from "./client/exchange.ts";
import { ownerOf } from "./client-shares.ts";
import { type ForwarderStats, UpstreamForwarder } from "./forward/forwarder.ts";
import { isOnHost } from "./forward/loop-check.ts";
import type { StubSource } from "./forward/upstream-set.ts";
import { domainOf } from "./naming/naming-scheme.ts";
import type { ForwardOptions, SettledOptions } from "./options.ts";
import { upstreamServers } from "./upstreams.ts";
import { lowerName, nameLabels } from "./wire/name.ts";

/** The forwarder of most clients, and one with a cache of its own for the clients that have other servers. */
export class Forwarders {
  readonly #make: (servers: readonly NameServer[] | undefined) => UpstreamForwarder;
  readonly #serversOf: ForwardOptions["serversOf"];
  readonly #usual: UpstreamForwarder;
  #other: { readonly key: string; readonly forwarder: UpstreamForwarder } | undefined;

  /** @param isSelf returns true for an address that this server listens on, to avoid forwarding to itself */
  constructor(
    options: SettledOptions,
    forward: NonNullable<SettledOptions["forward"]>,
    isSelf: (server: NameServer) => boolean,
    stubs?: StubSource,
  ) {
    this.#make = (servers) =>
      makeForwarder(options, { ...forward, ...(servers && { servers }) }, isSelf, stubs);
    this.#serversOf = forward.serversOf;
    this.#usual = this.#make(undefined);
  }

  of(client?: Ip): UpstreamForwarder {
    const servers = client && this.#serversOf?.(client);
    if (!servers) return this.#usual;
    const key = servers.map(({ address }) => address).join();
    if (this.#other?.key !== key) {
      this.#other?.forwarder.close();
      this.#other = { key, forwarder: this.#make(servers) };
    }
    return this.#other.forwarder;
  }

  stats(): ForwarderStats {
    const usual = this.#usual.stats();
    const other = this.#other?.forwarder.stats();
    if (!other) return usual;
    const counters = ["asked", "cacheHits", "stale", "failed", "inflight", "cached"] as const;
    const failing = [...(usual.failing ?? []), ...(other.failing ?? [])];
    return {
      ...usual,
      ...Object.fromEntries(counters.map((name) => [name, usual[name] + other[name]])),
      upstreams: [
        ...new Map([...other.upstreams, ...usual.upstreams].map((each) => [each.server, each])).values(),
      ],
      ...(failing.length > 0 && { failing }),
    };
  }

  close(): void {
    this.#usual.close();
    this.#other?.forwarder.close();
  }
}

function makeForwarder(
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
