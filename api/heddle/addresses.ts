/**
 * `/v1/heddle/addresses/{ip}`, `containers` and `nodes/{name}`: the holders of the fabric's addresses. The backend knows
 * the address plan and asks the nodes. Services and checks come from the catalog, as far as the token may read it.
 */
import * as z from "zod";
import { type Ip, parseIp } from "../../base/addr/index.ts";
import {
  isInternal,
  type Rights,
  registrarMeta,
  type ServiceEntry,
  worstStatus,
} from "../../registry/index.ts";
import type { ContentReads } from "../access/guarded-reads.ts";
import { filteredHeader } from "../access/hidden-services.ts";
import { marked, type ReadContext } from "../blocking/blocking.ts";
import { json } from "../http/route.ts";
import { containerShape } from "./lease-shapes.ts";
import { type Operation, operation } from "./operation.ts";
import { checkOf, checkShape, type FabricNode, models, nodeShape } from "./shapes.ts";

const sinceMs = z.number().describe("Unix time at which it got the address.");

const instance = z.strictObject({
  name: z.string(),
  id: z.string(),
  node: z.string(),
  address: z.string().describe("Empty if it is the node's."),
  port: z.int(),
  status: z.enum(["passing", "warning", "critical"]),
});

const holder = z
  .strictObject({
    address: z.string(),
    kind: z
      .enum([
        "container",
        "node",
        "gateway",
        "service",
        "quarantined",
        "reserved",
        "free",
        "outside",
        "unobserved",
        "shared",
      ])
      .describe(
        "`quarantined`: released a moment ago. `reserved`: never assigned. `outside`: not of the fabric. `unobserved`: its node could not be asked. `shared`: in a shared network, for a tenant.",
      ),
    node: z
      .string()
      .exactOptional()
      .describe("Node that has the address, or its block. With `outside`, an external node."),
    route: z.string().exactOptional().describe("With `outside`: the range of the route that leads to it."),
    network: z.string().exactOptional(),
    pool: z.string().exactOptional().describe("Its pool, or the range of service addresses."),
    block: z.string().exactOptional(),
    container: containerShape.exactOptional(),
    service: z
      .string()
      .exactOptional()
      .describe("Service that has it as its service address; absent if the token may not read it."),
    sinceMs: sinceMs.exactOptional(),
    reason: z.string().exactOptional().describe("Why the node could not be asked."),
    services: z
      .array(instance)
      .describe("Instances at the address, in the container, or behind the service address."),
  })
  .register(models, { id: "AddressHolder" });

const attached = z.strictObject({
  node: z.string(),
  network: z.string(),
  addresses: z.array(z.string()),
  container: containerShape.exactOptional().describe("Absent until Docker has started the container."),
  sinceMs,
  services: z.array(z.string()),
});

const containerList = z
  .strictObject({
    containers: z.array(attached).describe("One entry per container and network, by node and name."),
    unobserved: z
      .array(z.strictObject({ node: z.string(), reason: z.string() }))
      .describe("Nodes whose containers are missing from the list, all or some."),
  })
  .register(models, { id: "ContainerList" });

const nodeDetails = z
  .strictObject({
    ...nodeShape.shape,
    certificateExpiresAtMs: z.number().exactOptional().describe("Absent if the node needs no certificate."),
    blocks: z.array(z.strictObject({ network: z.string(), cidr: z.string() })),
    services: z.array(instance),
    checks: z.array(checkShape),
  })
  .register(models, { id: "NodeDetails" });

export type AddressHolder = z.infer<typeof holder>;
export type AttachedContainer = z.infer<typeof attached>;
export type ContainerList = z.infer<typeof containerList>;
export type NodeDetails = z.infer<typeof nodeDetails>;

export interface ContainerFilter {
  readonly node?: string;
  readonly network?: string;
  readonly policy?: string;
}

/** Present on servers. */
export interface AddressBackend {
  holderOf(ip: Ip): Promise<Omit<AddressHolder, "services">>;
  /** @throws IPAM_NETWORK_NOT_FOUND, IPAM_NODE_NOT_FOUND */
  containers(filter: ContainerFilter): Promise<{
    readonly containers: readonly Omit<AttachedContainer, "services">[];
    readonly unobserved: ContainerList["unobserved"];
  }>;
  /** @throws IPAM_NODE_NOT_FOUND */
  node(name: string): Promise<FabricNode & Pick<NodeDetails, "certificateExpiresAtMs" | "blocks">>;
}

/** `backendOf` returns the addresses as a token sees them. */
export function addressOperations(
  context: ReadContext,
  backendOf: (rights: Rights) => Promise<AddressBackend>,
): readonly Operation[] {
  return [
    operation({
      id: "addressHolder",
      needs: "tenant:read",
      method: "GET",
      path: "/v1/heddle/addresses/{ip}",
      summary: "Shows who has an address, anywhere in the fabric.",
      argument: { description: "IPv4 or IPv6 address." },
      answers: { 200: { description: "Its holder.", schema: holder } },
      handle: async (call) => {
        const ip = parseIp(call.rest);
        const held = await (await backendOf(call.rights())).holderOf(ip);
        const reads = context.reads(call);
        const external = held.kind === "outside" && reads.atAddress(ip).nodes.find(({ fabric }) => !fabric);
        const found = external ? { ...held, node: external.name } : held;
        const services = servicesAt(reads, ip, found).map((service) => instanceOf(reads, service));
        const { service, ...unnamed } = found;
        // The Service of a cluster is not in the catalog, so no rule names it.
        const isHidden =
          service !== undefined &&
          !service.startsWith("kubernetes/") &&
          !call.rights().allows("service", service, "read");
        if (isHidden) return json(call, { ...unnamed, services }, filteredHeader);
        return marked(json(call, { ...found, services }), reads);
      },
    }),
    operation({
      id: "listContainers",
      needs: "tenant:read",
      method: "GET",
      path: "/v1/heddle/containers",
      summary: "Lists containers with their names and addresses. The server asks their nodes.",
      query: z.strictObject({
        node: z.string().min(1).exactOptional(),
        network: z.string().min(1).exactOptional(),
        policy: z
          .string()
          .min(1)
          .max(381)
          .exactOptional()
          .describe(
            "Only containers that a policy of this name selects; CLUSTER:NAMESPACE/NAME for one of Kubernetes.",
          ),
      }),
      answers: { 200: { description: "The containers.", schema: containerList } },
      handle: async (call, { query }) => {
        const { containers, unobserved } = await (await backendOf(call.rights())).containers(query);
        const reads = context.reads(call);
        const listed = [...Map.groupBy(containers, ({ node }) => node)].flatMap(([node, ofNode]) => {
          const find = servicesByContainer(reads, node);
          return ofNode.map((each) => ({
            ...each,
            services: [...new Set(find(each).map(({ name }) => name))],
          }));
        });
        return marked(json(call, { containers: listed, unobserved }), reads);
      },
    }),
    operation({
      id: "showNode",
      needs: "operator:read",
      method: "GET",
      path: "/v1/heddle/nodes/{name}",
      summary: "Shows a node with its certificate, blocks, services and checks.",
      argument: { description: "Name or ID of the node." },
      answers: { 200: { description: "The node.", schema: nodeDetails } },
      handle: async (call) => {
        const node = await (await backendOf(call.rights())).node(call.rest);
        const reads = context.reads(call);
        const services = ownServices(reads, node.name).map((service) => instanceOf(reads, service));
        const checks = reads.checksOfNode(node.name).map(checkOf);
        return marked(json(call, { ...node, services, checks }), reads);
      },
    }),
  ];
}

function servicesAt(
  reads: ContentReads,
  ip: Ip,
  { kind, node, service, container }: Omit<AddressHolder, "services">,
): readonly ServiceEntry[] {
  if (service !== undefined) return reads.service(service).map((instance) => instance.service);
  const here = reads.atAddress(ip).services.map((instance) => instance.service);
  const implied = (name: string) =>
    kind === "node" || kind === "outside"
      ? ownServices(reads, name).filter(({ address }) => address === "")
      : servicesByContainer(reads, name)({ addresses: [ip], ...(container && { container }) });
  const all = [...here.filter((each) => !isInternal(each)), ...(node === undefined ? [] : implied(node))];
  return [...new Map(all.map((each) => [`${each.node} ${each.id}`, each])).values()];
}

/** Returns a look-up of the node's services by container: at one of its addresses, or registered from its labels. */
function servicesByContainer(reads: ContentReads, node: string) {
  const services = ownServices(reads, node);
  const byAddress = Map.groupBy(services, ({ address }) => address);
  const byId = Map.groupBy(services, ({ meta }) => meta[registrarMeta.container]);
  return ({ addresses, container }: Pick<AttachedContainer, "addresses" | "container">) => [
    ...addresses.flatMap((ip) => byAddress.get(ip) ?? []),
    ...((container && byId.get(container.id)) ?? []),
  ];
}

function ownServices(reads: ContentReads, node: string): readonly ServiceEntry[] {
  return reads.servicesOfNode(node).filter((service) => !isInternal(service));
}

function instanceOf(reads: ContentReads, { name, id, node, address, port }: ServiceEntry) {
  const status = worstStatus([...reads.checksOfNode(node, ""), ...reads.checksOfNode(node, id)]);
  return { name, id, node, address, port, status };
}
