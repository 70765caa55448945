/**
 * Selects the records that are useful in a snapshot and safe to restore: everything that people and their tools
 * wrote. docs/internals/invariants.md#recovery gives the reasons for what is omitted: data that agents report again, data
 * attached to a lease, the address plan (older claims would break uniqueness), and history and events (which belong
 * to these revisions).
 *
 * The records come from the registry's memory, which is at a single revision. A snapshot is therefore consistent with
 * every store.
 */
import { parseJson } from "../../base/text/index.ts";
import { encodeRecord } from "../../store/index.ts";
import {
  decodeCheck,
  decodeNode,
  decodeQuery,
  decodeService,
  encodeCheck,
  encodeNode,
  encodeQuery,
  encodeService,
} from "../codec.ts";
import { decodeRule } from "../history/history-model.ts";
import { isInternal } from "../internal-records.ts";
import {
  checkKey,
  declaredSetsPrefix,
  historyCutsPrefix,
  historyPrefix,
  historyRuleKey,
  historyRulesPrefix,
  type KeyParts,
  kvKey,
  kvPrefix,
  networkPoliciesPrefix,
  networkPolicyKey,
  nodeKey,
  parseKey,
  queriesPrefix,
  queryKey,
  queryNameKey,
  queryNamesPrefix,
  serviceKey,
  setsPrefix,
} from "../keys.ts";
import { decodeKv, encodeKv } from "../kv/kv-codec.ts";
import type { QueryRecord } from "../model.ts";
import { decodeNetworkPolicy, encodeNetworkPolicy } from "../policy/network-policy-codec.ts";
import type { RegistryReads } from "../reads.ts";

export interface SnapshotRecord {
  /** Key in the store. */
  readonly key: string;
  readonly value: Uint8Array;
}

/** Records are encoded each time they are read, but reflect the state at the time of the call. */
export function snapshotRecords(
  registry: RegistryReads,
  sets: readonly SnapshotRecord[] = [],
): {
  readonly revision: number;
  readonly records: Iterable<SnapshotRecord>;
} {
  const keys = registry.kvList("").filter(({ lease }) => lease === undefined);
  const queries = registry.queries().filter(({ session }) => !session);
  const nodes = registry.nodes().filter(({ fabric }) => fabric === undefined);
  const below = nodes.map(({ name }) => ({
    services: registry.servicesOfNode(name),
    checks: registry.checksOfNode(name),
  }));
  const rules = registry.history.rules();
  const policies = registry.networkPolicies().filter(({ origin }) => !origin);
  function* records(): Generator<SnapshotRecord> {
    for (const { key, value, flags, lockIndex } of keys)
      yield { key: kvKey(key), value: encodeKv({ value, flags, lockIndex }) };
    yield* sets;
    for (const rule of rules) yield { key: historyRuleKey(rule.prefix), value: encodeRecord(rule) };
    for (const policy of policies) {
      const { namespace = "", name } = policy.metadata;
      yield { key: networkPolicyKey(namespace, name), value: encodeNetworkPolicy(policy) };
    }
    for (const query of queries) yield { key: queryKey(query.id), value: encodeQuery(query) };
    for (const node of nodes) yield { key: nodeKey(node.name), value: encodeNode(node) };
    for (const { services, checks } of below) {
      for (const service of services)
        yield { key: serviceKey(service.node, service.id), value: encodeService(service) };
      for (const check of checks) yield { key: checkKey(check.node, check.id), value: encodeCheck(check) };
    }
  }
  return { revision: registry.index, records: { [Symbol.iterator]: records } };
}

/** Whether a snapshot may contain this record, and the record is complete and valid. */
export function isSnapshotRecord({ key, value }: SnapshotRecord): boolean {
  if (key.startsWith(declaredSetsPrefix)) return Array.isArray(Object(parseJson(value)).members);
  const parts = parseKey(key);
  if (!parts) return false;
  switch (parts.kind) {
    case "kv": {
      const record = decodeKv(parts.key, value);
      return parts.key !== "" && record?.session === undefined && record?.lease === undefined && !!record;
    }
    case "networkPolicy":
      return key.startsWith(networkPoliciesPrefix) && decodeNetworkPolicy(value) !== undefined;
    case "historyRule":
      return decodeRule(value)?.prefix === parts.prefix;
    case "query":
      return decodeQuery(value)?.session === "";
    case "node": {
      const node = decodeNode(value);
      return node !== undefined && node.fabric === undefined;
    }
    case "service": {
      const service = decodeService(value);
      return service !== undefined && !isInternal(service);
    }
    case "check":
      return decodeCheck(value) !== undefined;
    case "live":
    case "server":
    case "coordinate":
    case "session":
    case "sessionTtl":
    case "kvTtl":
    case "kvVersion":
    case "historyCut":
    case "event":
    case "publicAddress":
    case "network":
    case "serviceRanges":
    case "seats":
    case "serviceAddress":
    // Snapshots are passed around; access rights must not be.
    case "acl":
      return false;
    default:
      return parts satisfies never;
  }
}

/** Returns the record that reserves the query's name. */
export function nameOf(query: QueryRecord): SnapshotRecord | undefined {
  const isNamed = query.name !== "" || query.template !== undefined;
  return isNamed ? { key: queryNameKey(query.name), value: new TextEncoder().encode(query.id) } : undefined;
}

/** Whether restoring a snapshot replaces this store key. For catalog keys, that depends on the node. */
export function isReplaced(key: string, isFabricNode: (node: string) => boolean): boolean {
  const replacedPrefixes = [
    kvPrefix,
    historyPrefix,
    historyCutsPrefix,
    historyRulesPrefix,
    queriesPrefix,
    queryNamesPrefix,
    networkPoliciesPrefix,
    setsPrefix,
  ];
  if (replacedPrefixes.some((prefix) => key.startsWith(prefix))) return true;
  const node = nodeOf(parseKey(key));
  return node !== undefined && !isFabricNode(node);
}

export function nodeOf(parts: KeyParts | undefined): string | undefined {
  return parts?.kind === "node" || parts?.kind === "service" || parts?.kind === "check"
    ? parts.node
    : undefined;
}
