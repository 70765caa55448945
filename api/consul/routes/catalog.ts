/** `/v1/catalog/…`: registered nodes and services, whatever their health. */
import {
  containerNameKind,
  isUuid,
  type NodeEntry,
  type ServiceInstance,
  type Topic,
  tagFilter,
} from "../../../registry/index.ts";
import type { ContentReads } from "../../access/guarded-reads.ts";
import {
  blockingList,
  blockingRead,
  filterOf,
  hasFilter,
  type ReadContext,
} from "../../blocking/blocking.ts";
import { type Call, json, nameArgument, type Route } from "../../http/route.ts";
import { matchesMeta, nodeMetaOf } from "../instance-filter.ts";
import { addressedInstance, addressedService } from "../json/addressed.ts";
import { catalogServiceJson, nodeJson, serviceJson } from "../json/consul-json.ts";
import { sortedNear } from "../near.ts";

type Services = readonly ReturnType<typeof serviceJson>[];

export function catalogRoutes(context: ReadContext, linked = (): readonly string[] => []): readonly Route[] {
  const { registry } = context;

  /** Returns names with their tags; with filters, only the tags of matching instances. */
  const services = (call: Call) => {
    const meta = nodeMetaOf(call.query);
    const filtered = filterOf(call);
    const isFiltered = meta.length > 0 || hasFilter(call.query);
    const answer = (headers: Record<string, string>, reads: ContentReads) => {
      const names = reads.serviceNames();
      if (!isFiltered) return json(call, Object.fromEntries(names), headers);
      const found = [...names.keys()].flatMap((name) =>
        reads.service(name).filter(({ node, service }) => service.name === name && matchesMeta(node, meta)),
      );
      return filtered(found, catalogServiceJson, (shown) => json(call, tagsByName(shown), headers));
    };
    return blockingRead(context, call, { kind: isFiltered ? "instances" : "services" }, answer, ["filter"]);
  };

  const instances = (kind: "service" | "connect") => (call: Call) => {
    const name = nameArgument(call, "Missing service name");
    const meta = nodeMetaOf(call.query);
    const hasTags = tagFilter(call.query.all("tag"));
    return blockingList(context, call, { kind, name }, catalogServiceJson, (reads) => {
      const found = reads[kind](name).filter(
        (instance) => hasTags(instance.service) && matchesMeta(instance.node, meta),
      );
      return sortedNear(context, reads, call, found, ({ node }) => node.name).map(addressedInstance(reads));
    });
  };

  const nodes = (call: Call) => {
    const meta = nodeMetaOf(call.query);
    return blockingList(context, call, { kind: "nodes" }, nodeJson, (reads) => {
      const found = reads.nodes().filter((node) => matchesMeta(node, meta));
      return sortedNear(context, reads, call, found, ({ name }) => name);
    });
  };

  /** Returns the node with its services; `filter` applies to the services. */
  const ofNode = (call: Call, answer: (node: NodeEntry | undefined, services: Services) => object | null) => {
    const name = nameArgument(call, "Missing node name");
    const filtered = filterOf(call);
    const read = (headers: Record<string, string>, reads: ContentReads) => {
      const found = reads.node(name);
      const entries = found ? reads.servicesOfNode(found.name) : [];
      const services = entries.filter(({ kind }) => kind !== containerNameKind).map(addressedService(reads));
      return filtered(services, serviceJson, (shown) =>
        json(call, answer(found, shown.map(serviceJson)), headers),
      );
    };
    return blockingRead(context, call, nodeTopic(context.reads(call), name), read, ["filter"]);
  };

  /** As in Consul, the response for an unknown node is null, not 404. */
  const node = (call: Call) =>
    ofNode(call, (found, services) =>
      found
        ? { Node: nodeJson(found), Services: Object.fromEntries(services.map((one) => [one.ID, one])) }
        : null,
    );

  const nodeServices = (call: Call) =>
    ofNode(call, (found, services) =>
      found ? { Node: nodeJson(found), Services: services } : { Node: null, Services: null },
    );

  return [
    {
      path: "/v1/catalog/datacenters",
      methods: { GET: (call) => json(call, [registry.datacenter, ...linked()]) },
      isLocal: true,
    },
    { path: "/v1/catalog/services", methods: { GET: services } },
    { path: "/v1/catalog/service/*", methods: { GET: instances("service") } },
    { path: "/v1/catalog/connect/*", methods: { GET: instances("connect") } },
    { path: "/v1/catalog/nodes", methods: { GET: nodes } },
    { path: "/v1/catalog/node/*", methods: { GET: node } },
    { path: "/v1/catalog/node-services/*", methods: { GET: nodeServices } },
  ];
}

/** Topics use the node's name. An unknown id follows all nodes, so that its index does not go back with a deletion. */
function nodeTopic(reads: ContentReads, nameOrId: string): Topic {
  const name = reads.node(nameOrId)?.name;
  return name === undefined && isUuid(nameOrId)
    ? { kind: "nodes" }
    : { kind: "node", name: name ?? nameOrId };
}

function tagsByName(instances: readonly ServiceInstance[]): Record<string, string[]> {
  const byName = Map.groupBy(instances, ({ service }) => service.name);
  return Object.fromEntries(
    [...byName].map(([name, own]) => [name, [...new Set(own.flatMap(({ service }) => service.tags))].sort()]),
  );
}
