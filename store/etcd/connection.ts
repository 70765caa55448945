/** The options of a store in etcd, and the clients that they describe. */
import { createSecureContext } from "node:tls";
import { lengthened, RoundTrip, systemClock } from "../../base/clock/index.ts";
import { tlsTrust } from "../../base/files/index.ts";
import { defaultStoreLimits } from "../core/limits.ts";
import type { StoreOptions } from "../core/options.ts";
import type { StoreLocation } from "../sqlite/move-marker.ts";
import { Cluster, type ClusterOptions } from "./cluster.ts";
import { Keyspace } from "./keyspace.ts";
import { type EtcdLimits, etcdLimits, etcdRoundTrips } from "./limits.ts";

export interface EtcdStoreOptions
  extends StoreOptions,
    Pick<ClusterOptions, "addresses" | "followAddresses" | "user"> {
  /** Absent: no TLS. */
  readonly tls?: { readonly ca?: Buffer; readonly cert?: Buffer; readonly key?: Buffer };
  readonly newIdentity?: StoreLocation["newIdentity"];
  readonly prefix: string;
  readonly etcdLimits?: Partial<EtcdLimits>;
  /** Id of the move that replaced the caller's embedded store. etcd must then hold the result of that move. */
  readonly move?: string;
  /** The revision of etcd after which watches can start. Default: the current one. */
  readonly historyAfter?: number;
}

export type Connection = ReturnType<typeof connectionOf>;

/** Applies the defaults. Each call of `connect` opens another client for the same members. @throws STORE_INVALID_PREFIX */
export function connectionOf(options: EtcdStoreOptions) {
  const clock = options.clock ?? systemClock;
  const limits = { ...defaultStoreLimits, ...options.limits };
  const roundTrip = new RoundTrip();
  const given: EtcdLimits = { ...etcdLimits, ...options.etcdLimits };
  const times = lengthened(given, etcdRoundTrips, () => roundTrip.ms);
  const space = new Keyspace(options.prefix);
  const { tls } = options;
  const first = tls && createSecureContext({ ...tls, ...tlsTrust(tls.ca) });
  const secureContext = first && (() => options.newIdentity?.() ?? first);
  const connect = () =>
    new Cluster({
      ...options,
      storeKey: space.storeKey,
      secureContext,
      clock,
      limits: times,
      roundTrip,
      pendingMax: limits.pendingTxnsMax,
    });
  return { clock, limits, etcdLimits: times, space, connect };
}
