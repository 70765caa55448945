/**
 * Opens a store from a specification, as given to `--store`. The clients of etcd and Consul are loaded only when that
 * engine is chosen: most processes are agents or embed their store, and would otherwise load unused code at every
 * start.
 */
import { realpathSync } from "node:fs";
import { dirname } from "node:path";
import { FabricError, isFabricError } from "../base/errors/index.ts";
import type { StoreOptions } from "./core/options.ts";
import { defaultStorePrefix, type EngineAccess, parseEndpoints, readCredentials } from "./engine-access.ts";
import type { EtcdStoreOptions } from "./etcd/connection.ts";
import { MemoryStore } from "./memory/memory-store.ts";
import { type MoveMarker, readMarker, type StoreLocation, syncPath } from "./sqlite/move-marker.ts";
import { SqliteStore } from "./sqlite/sqlite-store.ts";
import type { Store } from "./store.ts";

export interface OpenOptions extends StoreOptions {
  readonly access?: EngineAccess;
  /** The current location of an embedded store that has moved. Default: the location at the time of the move. */
  readonly movedTo?: StoreLocation;
}

/** Returns true when the specification names an engine that several processes may use at the same time. */
export function isShared(spec: string): boolean {
  return /^(etcd|consul):/.test(spec);
}

/** Returns the etcd to which the store `sqlite:PATH` was moved, otherwise undefined. It opens no store, and works while one is open. */
export function movedTo(spec: string): StoreLocation | undefined {
  const marker = spec.startsWith("sqlite:") ? readMarker(spec.slice("sqlite:".length)) : undefined;
  return marker && { spec: marker.spec, access: marker.access ?? {} };
}

/** Returns `HOST:PORT` of each machine of an external store. @throws STORE_UNKNOWN_ENGINE */
export function storeAddresses(spec: string): readonly string[] {
  const [, engine, urls = ""] = /^(etcd|consul):(.+)$/s.exec(movedTo(spec)?.spec ?? spec) ?? [];
  return engine ? parseEndpoints(spec, urls, engine === "etcd" ? 2379 : 8500).addresses : [];
}

/**
 * `memory`, `sqlite:PATH`, `etcd:URL[,URL]` or `consul:URL[,URL]`. The path of a store that has moved opens its etcd.
 * @throws STORE_UNKNOWN_ENGINE, STORE_MOVED, and what opening throws
 */
export async function openStore(spec: string, options: OpenOptions = {}): Promise<Store> {
  const [, engine, place = ""] = /^([a-z]+):(.+)$/s.exec(spec) ?? [];
  const { access = {} } = options;
  if (spec === "memory") return new MemoryStore(options);
  if (engine === "sqlite") {
    const marker = readMarker(place);
    return marker
      ? openMoved(place, { ...marker, ...options.movedTo }, options)
      : SqliteStore.open(place, options);
  }
  const etcd = etcdOptions({ spec, access }, options);
  if (etcd) return openEtcd(etcd);
  if (engine === "consul") {
    const { addresses, tls } = parseEndpoints(spec, place, 8500);
    const { secret, ...pems } = readCredentials(access);
    const { ConsulStore } = await import("./consul/consul-store.ts");
    return ConsulStore.open({
      ...options,
      addresses,
      prefix: access.prefix ?? defaultStorePrefix,
      ...(tls && { tls: pems }),
      ...(secret !== undefined && { token: secret }),
    });
  }
  throw new FabricError(
    "STORE_UNKNOWN_ENGINE",
    `open store "${spec}": no such engine; use "memory", "sqlite:PATH", "etcd:URL[,URL]" or "consul:URL[,URL]"`,
    { details: { spec } },
  );
}

/** Returns undefined for other engines. @throws STORE_UNKNOWN_ENGINE, STORE_DENIED */
export function etcdOptions(
  { spec, access = {}, followSpec, newIdentity }: StoreLocation,
  options: StoreOptions,
): EtcdStoreOptions | undefined {
  const [, urls] = /^etcd:(.+)$/s.exec(spec) ?? [];
  if (urls === undefined) return undefined;
  const { addresses, tls } = parseEndpoints(spec, urls, 2379);
  const { secret = "", ...pems } = readCredentials(access);
  const { user, prefix = defaultStorePrefix } = access;
  return {
    ...options,
    addresses,
    newIdentity,
    ...(followSpec && {
      followAddresses: (listener) =>
        followSpec((next) => listener(parseEndpoints(next, next.slice("etcd:".length), 2379).addresses)),
    }),
    prefix,
    ...(tls && { tls: pems }),
    ...(user !== undefined && { user: { name: user, password: secret } }),
  };
}

async function openEtcd(options: EtcdStoreOptions): Promise<Store> {
  return (await import("./etcd/moved/continued-store.ts")).openEtcdStore(options);
}

async function openMoved(path: string, marker: MoveMarker, options: StoreOptions): Promise<Store> {
  const { spec, move } = marker;
  const failure = (why: string, fix?: string, cause?: unknown) =>
    new FabricError("STORE_MOVED", `open store ${path}: it has moved to ${spec}, ${why}`, {
      fix,
      cause,
      details: { path, spec },
    });
  const etcd = etcdOptions(marker, options);
  if (!etcd) throw failure("which is not an etcd; name one as etcd:URL");
  // The process that switched may have been killed before it flushed the rename.
  syncPath(dirname(realpathSync(path)));
  try {
    return await openEtcd({ ...etcd, move });
  } catch (cause) {
    if (isFabricError(cause, "STORE_UNAVAILABLE"))
      throw failure(`which is unavailable (${cause.message})`, "start that etcd", cause);
    if (!isFabricError(cause, "STORE_MOVED")) throw cause;
    throw failure(
      "which does not have it",
      "start etcd on its data, or remove this file and restore a backup",
      cause,
    );
  }
}
