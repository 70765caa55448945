/** User data as entries that can be compared, whether they come from a backup or from the registry. Pure. */
import { isDeepStrictEqual } from "node:util";
import { type KubernetesPolicy, plainPolicy } from "../../policy/index.ts";
import {
  decodeCheck,
  decodeNode,
  decodeQuery,
  decodeService,
  encodeCheck,
  encodeNode,
  encodeService,
} from "../codec.ts";
import { declaredSetsIn } from "../declared-sets.ts";
import { decodeRule, type HistoryRule } from "../history/history-model.ts";
import { parseKey } from "../keys.ts";
import { decodeKv } from "../kv/kv-codec.ts";
import type { CheckRecord, Indexes, KvRecord, NodeRecord, QueryRecord, ServiceRecord } from "../model.ts";
import { decodeNetworkPolicy } from "../policy/network-policy-codec.ts";
import type { RegistryReads } from "../reads.ts";
import type { DeclaredMember } from "../tenancy/member-tenants.ts";
import type { EntryKind, Selection } from "./selection.ts";
import type { SnapshotRecord } from "./snapshot-records.ts";

/** Entries of the registry have indexes, and those of a backup have none. */
interface Data {
  readonly key: KvRecord & Partial<Indexes>;
  readonly policy: KubernetesPolicy;
  readonly "history rule": HistoryRule;
  readonly query: QueryRecord & Partial<Indexes>;
  readonly node: NodeRecord & Partial<Indexes>;
  readonly service: ServiceRecord & Partial<Indexes>;
  readonly check: CheckRecord & Partial<Indexes>;
  readonly set: { readonly name: string; readonly members: readonly DeclaredMember[] };
}

/** `name` is unique within a kind, and is the name that the entry has as the member of a set. */
export type UserEntry<Kind extends EntryKind = EntryKind> = {
  [K in Kind]: { readonly kind: K; readonly name: string; readonly data: Data[K] };
}[Kind];

const nameOf: { readonly [K in EntryKind]: (data: Data[K]) => string } = {
  key: ({ key }) => key,
  policy: ({ metadata }) => `${metadata.namespace}/${metadata.name}`,
  "history rule": ({ prefix }) => prefix,
  // A query that was deleted and created again has another id. The template that matches every name has no name.
  query: ({ id, name, template }) => name.toLowerCase() || (template ? '""' : id),
  node: ({ name }) => name.toLowerCase(),
  service: ({ node, id }) => `${node.toLowerCase()}/${id}`,
  check: ({ node, id }) => `${node.toLowerCase()}/${id}`,
  set: ({ name }) => name,
};

/** The fields that a restore writes. The result of a check is left out, because the current one is better. */
const contentOf: { readonly [K in EntryKind]: (data: Data[K]) => unknown } = {
  key: ({ value, flags, lease }) => [Buffer.from(value.buffer, value.byteOffset, value.length), flags, lease],
  policy: (policy) => asJson(policy),
  "history rule": ({ versions, ageMs }) => [versions, ageMs],
  query: (query) => asJson({ ...query, id: "", createIndex: 0, modifyIndex: 0 }),
  node: (node) => encodeNode({ ...node, name: "", datacenter: "" }),
  service: (service) => encodeService({ ...service, node: "" }),
  check: (check) => encodeCheck({ ...check, ...withoutResult }),
  set: ({ members }) => members,
};

const withoutResult = {
  node: "",
  status: "passing",
  output: "",
  changedAtMs: 0,
  serviceName: "",
  serviceTags: [],
} as const;

export function userEntry<K extends EntryKind>(kind: K, data: Data[K]): UserEntry<K> {
  return { kind, name: nameOf[kind](data), data };
}

export function isSameEntry<K extends EntryKind>(a: UserEntry<K>, b: UserEntry<K>): boolean {
  return isDeepStrictEqual(contentOf[a.kind](a.data), contentOf[b.kind](b.data));
}

/** Leaves out the records that are no user data, or cannot be read. */
export function entriesIn(records: readonly SnapshotRecord[]): readonly UserEntry[] {
  const sets = [...declaredSetsIn(records)].map(([name, { members, leaving = [] }]) =>
    userEntry("set", { name, members: members.concat(leaving) }),
  );
  return [...records.flatMap((record) => decode(record) ?? []), ...sets];
}

function decode({ key, value }: SnapshotRecord): UserEntry | undefined {
  const entry = <K extends EntryKind>(kind: K, data: Data[K] | undefined) => data && userEntry(kind, data);
  const parts = parseKey(key);
  if (parts?.kind === "kv") return entry("key", decodeKv(parts.key, value));
  if (parts?.kind === "historyRule") return entry("history rule", decodeRule(value));
  if (parts?.kind === "query") return entry("query", decodeQuery(value));
  if (parts?.kind === "node") return entry("node", decodeNode(value));
  if (parts?.kind === "service") return entry("service", decodeService(value));
  if (parts?.kind === "check") return entry("check", decodeCheck(value));
  const policy = parts?.kind === "networkPolicy" ? decodeNetworkPolicy(value) : undefined;
  return entry("policy", policy && plainPolicy(policy));
}

/** Returns at least the entries that the selection has, except sets, which the registry does not load. */
export function currentEntries(registry: RegistryReads, selection: Selection): readonly UserEntry[] {
  const { keys, prefixes, all } = selection;
  const chosenKeys = [
    ...keys.flatMap((key) => registry.kv(key) ?? []),
    ...(all ? [""] : prefixes).flatMap((prefix) => registry.kvList(prefix)),
  ];
  const policies = registry.networkPolicies().filter(({ origin }) => !origin);
  const common = [
    ...chosenKeys.map((key) => userEntry("key", key)),
    ...policies.map((policy) => userEntry("policy", plainPolicy(policy))),
  ];
  if (!all) return common;
  const nodes = registry.nodes().filter(({ name }) => !isOfFabric(registry, name));
  return [
    ...common,
    ...registry.history.rules().map((rule) => userEntry("history rule", rule)),
    ...registry.queries().map((query) => userEntry("query", query)),
    ...nodes.flatMap((node) => [
      userEntry("node", node),
      ...registry.servicesOfNode(node.name).map((service) => userEntry("service", service)),
      ...registry.checksOfNode(node.name).map((check) => userEntry("check", check)),
    ]),
  ];
}

/** Whether an agent or a server has this name in the catalog. */
export function isOfFabric(registry: RegistryReads, node: string): boolean {
  const isServer = registry.servers().some(({ name }) => name.toLowerCase() === node.toLowerCase());
  return isServer || registry.node(node)?.fabric !== undefined;
}

/** Drops the fields whose value is undefined. */
function asJson(value: object): unknown {
  return JSON.parse(JSON.stringify(value));
}
