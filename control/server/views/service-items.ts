/** Service instances and nodes as items of a view. */
import {
  type CheckEntry,
  type Coordinate,
  type Indexes,
  livenessCheckId,
  type NodeRecord,
  type RegistryReads,
  type ServiceEntry,
  type ServiceInstance,
  serverService,
  topicKey,
} from "../../../registry/index.ts";
import {
  type CheckBrief,
  instanceItemKey,
  type NodeViewItem,
  type ServiceViewItem,
} from "../../view-items.ts";

export type Items = ReadonlyMap<string, string>;

interface CachedItem extends Pick<ServiceInstance, "node" | "checks"> {
  readonly coordinate: Coordinate | undefined;
  readonly key: string;
  readonly json: string;
}

/**
 * Returns a reader that caches the JSON of each instance, because of a thousand instances usually one has changed.
 * Catalog entries are immutable, so the same object has the same JSON. The result of `coordinateOf` becomes part of the
 * item.
 */
export function serviceItems(
  coordinateOf: (node: string) => Coordinate | undefined = () => undefined,
): (instances: readonly ServiceInstance[]) => Items {
  let before = new Map<ServiceEntry, CachedItem>();
  return (instances) => {
    const now: typeof before = new Map();
    const items = new Map<string, string>();
    for (const instance of instances) {
      const coordinate = coordinateOf(instance.node.name);
      const previous = before.get(instance.service);
      const cached =
        previous && isSame(previous, instance, coordinate)
          ? previous
          : read(instance, coordinate, previous?.key);
      now.set(instance.service, cached);
      items.set(cached.key, cached.json);
    }
    before = now;
    return items;
  };
}

function isSame(
  cached: CachedItem,
  { node, checks }: ServiceInstance,
  coordinate: Coordinate | undefined,
): boolean {
  return (
    cached.node === node &&
    cached.coordinate === coordinate &&
    cached.checks.length === checks.length &&
    checks.every((check, i) => check === cached.checks[i])
  );
}

function read(instance: ServiceInstance, coordinate: Coordinate | undefined, key?: string): CachedItem {
  return {
    node: instance.node,
    checks: instance.checks,
    coordinate,
    key: key ?? instanceItemKey(instance),
    json: itemJson(instance, coordinate),
  };
}

/** Returns the services, in lower case, whose instances a change of these topics affects. */
export function servicesIn(topics: ReadonlySet<string>): readonly string[] {
  const prefix = topicKey({ kind: "service", name: "" });
  return [...topics].filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length));
}

function itemJson({ node, service, checks }: ServiceInstance, coordinate: Coordinate | undefined): string {
  const item: ServiceViewItem = {
    node: withoutRelease(withoutIndexes(node)),
    service: withoutIndexes(service),
    checks: checks.map(checkBrief),
    ...(coordinate && { coordinate }),
  };
  return JSON.stringify(item);
}

/** The release would enlarge every instance of every view, and no reader needs it. */
function withoutRelease(node: NodeRecord): NodeRecord {
  if (!node.fabric?.release) return node;
  const { release: _release, ...fabric } = node.fabric;
  return { ...node, fabric };
}

export function nodeItems(registry: RegistryReads, name: string): Items {
  // A server without an agent is no node, but SRV records name it as their target.
  const node =
    registry.node(name) ??
    registry.service(serverService).find((server) => server.node.name.toLowerCase() === name.toLowerCase())
      ?.node;
  if (node?.name.toLowerCase() !== name.toLowerCase()) return new Map();
  const checks = registry.checksOfNode(node.name, "");
  const [located] = registry.coordinatesOfNode(node.name);
  const item: NodeViewItem = {
    node: withoutIndexes(node),
    checks: checks.map(checkBrief),
    ...(located && { coordinate: located.coordinate }),
  };
  return new Map([["node", JSON.stringify(item)]]);
}

function checkBrief({ id, name, status, serviceId }: CheckEntry): CheckBrief {
  return { id, name: id === livenessCheckId ? "" : name, status, serviceId };
}

/** Returns a record without its revisions, which differ between equal records. */
export function withoutIndexes<T extends object>(entry: T & Indexes): Omit<T, keyof Indexes> & T {
  const { createIndex: _created, modifyIndex: _modified, ...record } = entry;
  return record as Omit<T, keyof Indexes> & T;
}
