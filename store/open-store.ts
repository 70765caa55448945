/**
 * Opens a store from a specification, as given to `--store`. The clients of etcd and Consul are loaded only when that
 * engine is chosen: most processes are agents or embed their store, and would otherwise load unused code at every
 * start.
 */
import { FabricError } from "../base/errors/index.ts";
import type { StoreOptions } from "./core/options.ts";
import { defaultStorePrefix, type EngineAccess, parseEndpoints, readCredentials } from "./engine-access.ts";
import { MemoryStore } from "./memory/memory-store.ts";
import { SqliteStore } from "./sqlite/sqlite-store.ts";
import type { Store } from "./store.ts";

/** Returns true when several processes may use the store at the same time. */
export function isShared(spec: string): boolean {
  return /^(etcd|consul):/.test(spec);
}

/** `memory`, `sqlite:PATH`, `etcd:URL[,URL]` or `consul:URL[,URL]`. @throws STORE_UNKNOWN_ENGINE, and what opening throws */
export async function openStore(
  spec: string,
  options: StoreOptions & { readonly access?: EngineAccess } = {},
): Promise<Store> {
  const [, engine, place = ""] = /^([a-z]+):(.+)$/s.exec(spec) ?? [];
  const { access = {} } = options;
  if (spec === "memory") return new MemoryStore(options);
  if (engine === "sqlite") return SqliteStore.open(place, options);
  if (engine === "etcd") {
    const { addresses, tls } = parseEndpoints(spec, place, 2379);
    const { secret = "", ...pems } = readCredentials(access);
    const { user, prefix = defaultStorePrefix } = access;
    const { EtcdStore } = await import("./etcd/etcd-store.ts");
    return EtcdStore.open({
      ...options,
      addresses,
      prefix,
      ...(tls && { tls: pems }),
      ...(user !== undefined && { user: { name: user, password: secret } }),
    });
  }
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
