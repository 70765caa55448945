/** The kinds of members with rights by name: keys, external services and prepared queries. */
import { isUtf8 } from "node:buffer";
import { BodyFields, readCatalogService, readQuery } from "../../../api/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import {
  addressOfNode,
  assertKey,
  assertQuery,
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
    // Flags belong to the programs that use the key.
    put: ({ name, value }) => writer.kvPut(name, bytesOf(value), { flags: registry.kv(name)?.flags ?? 0n }),
    remove: ({ name }) => writer.kvDelete(name),
    declare({ name, value }, source) {
      const { session, lease } = registry.kv(name) ?? {};
      // The schema refuses this name.
      return session || lease || name === "__proto__" ? undefined : [name, source ?? value];
    },
  };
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
  const run = async (...operations: readonly TxnOperation[]) => {
    const [error] = (await writer.txn(operations)).errors;
    if (error) throw new FabricError("REGISTRY_INVALID", error.what);
  };
  return {
    title: "service",
    define({ node = "external", ...entry }) {
      const spec = specOf(serviceRecordOf({ ...entry, node: nodeOf(catalogNodeName(registry, node)).name }));
      return { name: nameOf(spec), spec };
    },
    async read() {
      const specs = registry.nodes().flatMap((node) =>
        (node.fabric ? [] : registry.servicesOfNode(node.name))
          // The service `consul` of a server is generated, not stored.
          .filter(({ id }) => registry.serviceOfNode(node.name, id))
          .map((service) => specOf({ ...service, address: service.address || addressOfNode(node) })),
      );
      return byName(specs, nameOf);
    },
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
    put(spec) {
      const service = { kind: "service", verb: "set", index: 0, record: serviceRecordOf(spec) } as const;
      if (registry.node(spec.node)) return run(service);
      return run({ kind: "node", verb: "cas", index: 0, record: nodeOf(spec.node) }, service);
    },
    remove({ node: name, id }) {
      const node = registry.node(name);
      const record = registry.serviceOfNode(name, id);
      const isLast =
        registry.servicesOfNode(name).length === 1 && registry.checksOfNode(name, "").length === 0;
      if (isLast && node?.meta[createdNodeMeta])
        return run({ kind: "node", verb: "delete", index: 0, record: node });
      return record ? run({ kind: "service", verb: "delete", index: 0, record }) : Promise.resolve();
    },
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
    put(spec) {
      const id = registry.queryNamed(spec.name)?.id;
      return id ? writer.updateQuery(id, recordOf(spec)) : writer.createQuery(recordOf(spec));
    },
    remove: ({ name }) => writer.deleteQuery(registry.queryNamed(name)?.id ?? ""),
    declare: (spec) => (registry.queryNamed(spec.name)?.session ? undefined : spec),
  };
}
