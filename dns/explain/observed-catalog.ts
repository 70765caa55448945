/** A catalog that records each lookup with its duration and the age of the data. */
import type { Clock } from "../../base/clock/index.ts";
import { type CatalogReader, changeKey, type MaybePromise, remoteChange } from "../catalog/catalog-reader.ts";

export interface Lookup {
  /** The source that was read, for example `service/web` or `keys/skydns/local`. */
  readonly source: string;
  /** Number of results; undefined when the lookup failed. */
  readonly found: number | undefined;
  readonly tookMs: number;
  /** Time since the node last received an update of it; undefined when unknown. */
  readonly ageMs: number | undefined;
}

export function observedCatalog(
  catalog: CatalogReader,
  clock: Clock,
  note: (lookup: Lookup) => void,
): CatalogReader {
  function noted<T>(source: string, read: () => MaybePromise<T>, count: (value: T) => number): Promise<T> {
    const startMs = clock.monotonicMs();
    const done = (found: number | undefined) =>
      note({ source, found, tookMs: clock.monotonicMs() - startMs, ageMs: catalog.ageMs?.(source) });
    return (async () => {
      try {
        const value = await read();
        done(count(value));
        return value;
      } catch (error) {
        done(undefined);
        throw error;
      }
    })();
  }
  const one = (value: unknown) => (value === undefined ? 0 : 1);
  const { federation } = catalog;
  return {
    federation: federation && {
      ...federation,
      service: (name, dc) =>
        noted(
          changeKey(remoteChange(dc, "service", name)),
          () => federation.service(name, dc),
          ({ found }) => found.length,
        ),
      node: (name, dc) =>
        noted(
          changeKey(remoteChange(dc, "node", name)),
          () => federation.node(name, dc),
          ({ found }) => one(found),
        ),
    },
    service: (name, dc) =>
      noted(
        changeKey({ kind: "service", name }),
        () => catalog.service(name, dc),
        (all) => all?.length ?? 0,
      ),
    node: (name, dc) => noted(changeKey({ kind: "node", name }), () => catalog.node(name, dc), one),
    nodes: (dc) =>
      noted(
        changeKey({ kind: "nodes" }),
        () => catalog.nodes(dc),
        (all) => all.length,
      ),
    query: (name, dc) => noted(changeKey({ kind: "query", name }), () => catalog.query(name, dc), one),
    serviceAddresses: (name, dc) =>
      noted(
        changeKey({ kind: "service-address", name }),
        () => catalog.serviceAddresses(name, dc),
        (all) => all.length,
      ),
    container: (name, network, dc, project) =>
      noted(
        changeKey({ kind: "container", name, network }),
        () => catalog.container(name, network, dc, project),
        (all) => all.length,
      ),
    reverse: (ip) =>
      noted(
        changeKey({ kind: "reverse", ip }),
        () => catalog.reverse(ip),
        (all) => all.length,
      ),
    keys: (path) =>
      noted(
        changeKey({ kind: "keys", path }),
        () => catalog.keys(path),
        ({ values }) => values.size,
      ),
    datacenters: () => catalog.datacenters(),
    onChange: (listener) => catalog.onChange(listener),
  };
}
