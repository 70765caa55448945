/**
 * The facts that a node publishes about itself for servers and other nodes. Pure.
 *
 * They travel as internal records (internal-records.ts), so they pass servers of any release and end with their node. A part
 * of the agent returns `fact.records(…)` from its hook `records`. A reader subscribes to `fact.view`, and gives the instances
 * to `fact.read`. A new fact needs a row in `kinds`, and an encoding beside its feature.
 */
import { type InternalContent, internalRecord, isInternal, peerGroupService } from "./internal-records.ts";
import type { ServiceRecord } from "./model.ts";
import type { RegistryReads } from "./reads.ts";

/**
 * The service of each fact, and the start of its records' IDs. Released rows stay. The dot keeps a service apart from names that
 * DNS can query, no peer group has these two numbers, and every release refuses such IDs to its clients.
 */
const kinds = {
  evaluatedGroups: [peerGroupService("0000000000000000"), "policy-peers:0000000000000000:evaluated"],
  poolAddresses: [peerGroupService("0000000000000001"), "policy-peers:0000000000000001:"],
  releasedAddresses: ["addresses.released", "heddle-released:addresses"],
  hostAddresses: ["addresses.hosts", "heddle-released:host-addresses"],
  tenantOpenings: ["openings.tenants", "heddle-released:tenant-openings:"],
} as const;

type Kind = keyof typeof kinds;

interface Encoding<Value> {
  /** If there are several records, `key` tells them apart. */
  encode(value: Value): readonly (InternalContent & { readonly key?: string })[];
  /** Gets the records of one node, which may have written anything. Returns undefined if they hold no value. */
  decode(records: readonly ServiceRecord[]): Value | undefined;
}

export interface NodeFact<Value> {
  readonly service: string;
  readonly view: string;
  records(node: string, value: Value): ServiceRecord[];
  /** Returns the value of each node that has one. Skips the records that a client has written. */
  read(instances: Iterable<unknown>): Map<string, Value>;
  /** Returns the value of one node on a server. Only for a fact with a single record. */
  of(registry: Pick<RegistryReads, "serviceOfNode">, node: string): Value | undefined;
}

export function defineNodeFact<Value>(kind: Kind, { encode, decode }: Encoding<Value>): NodeFact<Value> {
  const [service, id] = kinds[kind];
  return {
    service,
    view: nodeFactView(kind),
    records: (node, value) =>
      encode(value).map(({ key = "", ...content }) => internalRecord(node, id + key, service, content)),
    read(instances) {
      // A service's view also has items that are no instances.
      const all = [...instances].flatMap((each) => (each as { service?: ServiceRecord }).service ?? []);
      const values = new Map<string, Value>();
      for (const [node, records] of Map.groupBy(all.filter(isInternal), (record) => record.node)) {
        const value = decode(records);
        if (value !== undefined) values.set(node, value);
      }
      return values;
    },
    of(registry, node) {
      const record = registry.serviceOfNode(node, id);
      return record && isInternal(record) ? decode([record]) : undefined;
    },
  };
}

export function nodeFactView(kind: Kind): string {
  return `service/${kinds[kind][0]}`;
}

export function isNodeFact(service: string): boolean {
  return Object.values(kinds).some(([name]) => name === service);
}
