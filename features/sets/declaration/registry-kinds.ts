/** The kinds of members with rights by name: keys, external services and prepared queries. */
import { isUtf8 } from "node:buffer";
import { BodyFields, readCatalogService, readQuery } from "../../../api/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import {
  addressOfNode,
  assertKey,
  assertQuery,
  assertQueryStaysInTenant,
  assertValue,
  catalogNodeName,
  derivedNodeId,
  formatGoDuration,
  planNode,
  type QueryRecord,
  registryLimits,
  type ServiceRecord,
  type TxnOperation,
  unknownAddress,
} from "../../../registry/index.ts";
import { byName, type DeclarationHost, type Kind, type ReadFile, secretOf, withoutEmpty } from "./kind.ts";
import type { Entry, KeyValue } from "./schema.ts";

/** With their history, that many keys fit into a transaction of an etcd with default limits. */
const batchOperationsMax = 64;

interface Key {
  readonly name: string;
  readonly value: string | { readonly base64: string };
}

export function keyKind(host: DeclarationHost): Kind<Entry<"keys">, Key> {
  const { registry, writer, kvValueBytesMax = registryLimits.kvValueBytesMax } = host;
  const specOf = (name: string, bytes: Uint8Array): Key => {
    const value = Buffer.from(bytes);
    return { name, value: isUtf8(value) ? value.toString() : { base64: value.toString("base64") } };
  };
  const bytesOf = (value: KeyValue, read: ReadFile = () => new Uint8Array()): Uint8Array => {
    if (typeof value !== "object") return Buffer.from(String(value));
    if ("base64" in value) return Buffer.from(value.base64, "base64");
    return "file" in value ? read(value.file) : Buffer.from(secretOf(value.secretFile, read));
  };
  // Flags belong to the programs that use the key.
  const flagsOf = (name: string) => registry.kv(name)?.flags ?? 0n;
  const operationOf = (verb: "set" | "delete", key: string, value: Key["value"]) =>
    ({ kind: "kv", verb, key, value: bytesOf(value), flags: flagsOf(key), index: 0, session: "" }) as const;
  return {
    title: "key",
    secret: { field: "value", isAlways: false },
    define([name, value], read) {
      const bytes = bytesOf(value, read);
      assertKey(name);
      assertValue(name, bytes, kvValueBytesMax);
      const isFromFile = typeof value === "object" && !("base64" in value);
      return { name, spec: specOf(name, bytes), ...(isFromFile && { source: value }) };
    },
    read: async () => ({
      get(name) {
        const entry = registry.kv(name);
        return entry && specOf(name, entry.value);
      },
      keys: () => new Set(registry.kvKeys("")).keys(),
    }),
    subjects: ({ name }) => [["key", name]],
    topic: ({ name }) => ({ kind: "kv", key: name }),
    put: ({ name, value }) => writer.kvPut(name, bytesOf(value), { flags: flagsOf(name) }),
    remove: ({ name }) => writer.kvDelete(name),
    batch: {
      max: batchOperationsMax,
      put: (specs) =>
        runTxn(
          writer,
          specs.map(({ name, value }) => operationOf("set", name, value)),
        ),
      remove: (specs) =>
        runTxn(
          writer,
          specs.map(({ name }) => operationOf("delete", name, "")),
        ),
    },
    declare({ name, value }, source) {
      const { session, lease } = registry.kv(name) ?? {};
      // The schema refuses this name.
      return session || lease || name === "__proto__" ? undefined : [name, source ?? value];
    },
  };
}

async function runTxn(writer: DeclarationHost["writer"], operations: readonly TxnOperation[]): Promise<void> {
  const [error] = operations.length === 0 ? [] : (await writer.txn(operations)).errors;
  if (error) throw new FabricError("REGISTRY_INVALID", error.what);
}

export type Service = Entry<"services"> & { readonly node: string; readonly id: string };

/** Marks the nodes that exist only to hold declared services. They go with their last service. */
const createdNodeMeta = "heddle-declared";

export function serviceRecordOf({
  node,
  ...entry
}: Entry<"services"> & Pick<Service, "node">): ServiceRecord {
  return readCatalogService(BodyFields.of(entry, ""), node);
}

export function serviceKind({ registry, writer }: DeclarationHost): Kind<Entry<"services">, Service> {
  const nameOf = ({ node, id }: Service) => `${node.toLowerCase()}/${id}`;
  const specOf = ({ name, id, node, address, port, tags, meta, weights, taggedAddresses }: ServiceRecord) => {
    const isWeighted = weights.passing !== 1 || weights.warning !== 1;
    const optional = { port, tags: [...tags], meta, ...(isWeighted && { weights }), taggedAddresses };
    return { name, id, node: node.toLowerCase(), address, ...withoutEmpty(optional) };
  };
  const nodeOf = (name: string) =>
    planNode({
      name,
      id: derivedNodeId(name),
      address: unknownAddress,
      datacenter: registry.datacenter,
      meta: { [createdNodeMeta]: "true" },
      taggedAddresses: {},
    });
  const putAll = (specs: readonly Service[]) => {
    const missing = new Set(specs.flatMap(({ node }) => (registry.node(node) ? [] : node)));
    return runTxn(writer, [
      ...[...missing].map((name) => ({ kind: "node", verb: "cas", index: 0, record: nodeOf(name) }) as const),
      ...specs.map(
        (spec) => ({ kind: "service", verb: "set", index: 0, record: serviceRecordOf(spec) }) as const,
      ),
    ]);
  };
  const removeAll = (specs: readonly Service[]) => {
    const operations = [...Map.groupBy(specs, ({ node }) => node)].flatMap(([name, own]): TxnOperation[] => {
      const node = registry.node(name);
      const records = own.flatMap(({ id }) => registry.serviceOfNode(name, id) ?? []);
      const areLast =
        registry.servicesOfNode(name).length === records.length &&
        registry.checksOfNode(name, "").length === 0;
      if (areLast && node?.meta[createdNodeMeta])
        return [{ kind: "node", verb: "delete", index: 0, record: node }];
      return records.map((record) => ({ kind: "service", verb: "delete", index: 0, record }));
    });
    return runTxn(writer, operations);
  };
  const current = (name: string, id: string) => {
    const node = registry.node(name);
    // The service `consul` of a server is generated, and not found here.
    const service = node && !node.fabric ? registry.serviceOfNode(name, id) : undefined;
    return node && service && specOf({ ...service, address: service.address || addressOfNode(node) });
  };
  return {
    title: "service",
    define({ node = "external", ...entry }) {
      const spec = specOf(serviceRecordOf({ ...entry, node: nodeOf(catalogNodeName(registry, node)).name }));
      return { name: nameOf(spec), spec };
    },
    async read() {
      const listed = () =>
        registry
          .nodes()
          .flatMap(({ name }) => registry.servicesOfNode(name).flatMap(({ id }) => current(name, id) ?? []));
      return {
        get(name) {
          // An ID may have a slash, and so may the name of a node.
          for (let at = name.indexOf("/"); at >= 0; at = name.indexOf("/", at + 1)) {
            const spec = current(name.slice(0, at), name.slice(at + 1));
            if (spec) return spec;
          }
          return undefined;
        },
        keys: () => byName(listed(), nameOf).keys(),
      };
    },
    topic: ({ name }) => ({ kind: "service", name }),
    subjects: ({ name, node }) => [
      ["service", name],
      ["node", catalogNodeName(registry, node)],
    ],
    show: ({ id: _, node: __, ...rest }) => rest,
    check({ name, node }) {
      if (!registry.node(node)?.fabric && !registry.servers().some((server) => server.name === node)) return;
      throw new FabricError(
        "REGISTRY_INVALID",
        `declare service "${name}": node "${node}" belongs to the fabric; name another node, or omit it`,
      );
    },
    put: (spec) => putAll([spec]),
    remove: (spec) => removeAll([spec]),
    // Each service may need its node too.
    batch: { max: batchOperationsMax / 2, put: putAll, remove: removeAll },
    declare(spec) {
      const { kind, ports } = registry.serviceOfNode(spec.node, spec.id) ?? {};
      return kind || ports?.length || spec.address === "" ? undefined : spec;
    },
  };
}

export function queryKind({ registry, writer }: DeclarationHost): Kind<Entry<"queries">, Entry<"queries">> {
  const recordOf = (entry: Entry<"queries">) => readQuery(BodyFields.of(entry, ""));
  const specOf = (query: Omit<QueryRecord, "id">) => {
    const { name, service, tags, onlyPassing, near, nodeMeta, serviceMeta, ignoreCheckIds, connect } = query;
    const failover = withoutEmpty({
      nearestN: query.failoverNearestN,
      datacenters: query.failoverDatacenters,
      targets: query.failoverTargets.map(withoutEmpty),
    });
    const selection = { service, tags, onlyPassing, near, nodeMeta, serviceMeta, ignoreCheckIds, connect };
    const { kind: type, ...settings } = query.template ?? {};
    return withoutEmpty({
      name,
      service: withoutEmpty({ ...selection, failover }),
      dns: query.dnsTtlMs > 0 && { ttl: formatGoDuration(query.dnsTtlMs) },
      template: withoutEmpty({ type, ...settings }),
    }) as Entry<"queries">;
  };
  return {
    title: "query",
    define(entry) {
      const record = recordOf(entry);
      assertQuery({ ...record, id: derivedNodeId(record.name) });
      return { name: record.name.toLowerCase(), spec: specOf(record) };
    },
    async read() {
      const named = registry.queries().filter(({ name }) => name !== "");
      return byName(named.map(specOf), ({ name }) => name.toLowerCase());
    },
    subjects: ({ name }) => [["query", name]],
    topic: () => ({ kind: "queries" }),
    check: (spec) => assertQueryStaysInTenant(recordOf(spec), registry.acl.tenants),
    put(spec) {
      const id = registry.queryNamed(spec.name)?.id;
      return id ? writer.updateQuery(id, recordOf(spec)) : writer.createQuery(recordOf(spec));
    },
    remove: ({ name }) => writer.deleteQuery(registry.queryNamed(name)?.id ?? ""),
    declare: (spec) => (registry.queryNamed(spec.name)?.session ? undefined : spec),
  };
}
