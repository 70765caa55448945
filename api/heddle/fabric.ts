/** `/v1/heddle/networks`, `ipam`, `nodes`, and the state of the process on this node. */
import * as z from "zod";
import { FabricError } from "../../base/errors/index.ts";
import { deniedRangesMax, isolations, routedClientSettings } from "../../ipam/index.ts";
import { backendNames } from "../../overlay/index.ts";
import { chosenNetworks, listedNetworks, networksOfTenant } from "../access/tenant-addresses.ts";
import { empty } from "../http/request.ts";
import { json } from "../http/route.ts";
import type { FabricBackend, LocalBackend } from "./fabric-backend.ts";
import { problemCode } from "./fabric-status.ts";
import { leaseShape } from "./lease-shapes.ts";
import { type Operation, operation } from "./operation.ts";
import { flag } from "./parameters.ts";
import { models, nodeShape } from "./shapes.ts";

const poolSpec = z.strictObject({
  cidr: z.string().max(64),
  blockPrefix: z.int().min(0).max(128).exactOptional(),
  gateway: z.string().max(64).exactOptional(),
  exclude: z.array(z.string().max(64)).max(64).exactOptional(),
});

const routedClients = z.enum(routedClientSettings);
const ranges = z.array(z.string().max(64)).max(deniedRangesMax).exactOptional();
const labelText = z.string().max(317);

/** Checks the format only; the address plan validates the content. */
export const networkSpec = z
  .strictObject({
    name: z.string().max(63),
    pools: z.array(poolSpec).min(1).max(8),
    ipv6: z
      .boolean()
      .exactOptional()
      .describe(
        "Draws an IPv6 pool unless `pools` has one. Default: true without `pools`, `docker` and `swarm`.",
      ),
    backend: z.enum(backendNames).exactOptional(),
    mtu: z.int().exactOptional(),
    masquerade: z.boolean().exactOptional(),
    policy: z
      .enum(isolations)
      .exactOptional()
      .describe(
        "Allowed traffic of its containers. `isolated`: with each other and with the outside. `open`: also with all other open networks. `internal`: only with each other. `shared`: like `isolated`, and isolated and open networks may connect to it.",
      ),
    separate: z
      .boolean()
      .exactOptional()
      .describe(
        "Its containers and those on the hosts' own bridges, such as Docker's, do not reach each other. Default: true.",
      ),
    docker: z
      .boolean()
      .exactOptional()
      .describe("Each agent keeps a Docker network of the same name for it."),
    swarm: z
      .boolean()
      .exactOptional()
      .describe(
        "The agents keep a network of the same name in Docker Swarm, for services and single containers.",
      ),
    routedClients: routedClients
      .exactOptional()
      .describe(
        "Access of machines outside of the fabric to the addresses of its containers. `auto`, the default, which responses omit: closed, unless BGP announces the network or an option of Docker opens it. `closed`: closed in any case. `firewall`: only the hosts' firewalls decide.",
      ),
    deny: ranges.describe("Outside ranges that its containers never reach, whatever their policies say."),
    allowMetadata: z
      .boolean()
      .exactOptional()
      .describe("Lets its containers reach the metadata addresses of clouds."),
    allow: ranges.describe(
      "Private ranges outside of the fabric that the containers of a tenant's network may reach.",
    ),
    advertise: z.boolean().exactOptional().describe("Announce its blocks to BGP peers."),
    labels: z
      .record(labelText, labelText)
      .exactOptional()
      .describe("Labels that a `namespaceSelector` selects."),
  })
  .register(models, { id: "NetworkSpec" });

const network = z
  .strictObject({
    ...networkSpec.omit({ ipv6: true }).shape,
    pools: z.array(z.strictObject({ ...poolSpec.shape, blockPrefix: z.int() })),
    backend: z.enum(backendNames),
    masquerade: z.boolean(),
    createdAtMs: z.int(),
    generation: z
      .int()
      .exactOptional()
      .describe(
        "Increases with each change. It is below 1,000,000 in a network of a release before 0.9.0, for which `auto` is not the default.",
      ),
    closedByDefault: z
      .literal(true)
      .exactOptional()
      .describe(
        "Absent until the upgrade from 0.10.0 is finished. The defaults of `separate`, `routedClients` and `allowMetadata` are then those of that release.",
      ),
    deleting: z.literal(true).exactOptional(),
  })
  .register(models, { id: "Network" });

const sharedNetwork = z
  .strictObject({
    name: z.string(),
    policy: z.literal("shared"),
    pools: z.array(poolSpec.pick({ cidr: true })),
  })
  .describe("A shared network, as a tenant sees it.");

const poolUse = z
  .strictObject({
    network: z.string(),
    pool: z.string(),
    size: z.string().describe("Number of addresses that containers can get, in decimal."),
    used: z.string().describe("Number of them that are assigned, according to the nodes' reports."),
    quarantined: z.string(),
    free: z.string().describe("Includes the free addresses in the blocks of every node."),
    unobserved: z
      .array(z.string())
      .describe("Nodes without a current report. They count with their last one, or as empty."),
    blockPrefix: z.int(),
    blocks: z.string(),
    blocksClaimed: z.int(),
    addressesClaimed: z.string(),
    byNode: z.array(z.strictObject({ node: z.string(), epoch: z.int(), blocks: z.array(z.string()) })),
    statics: z.array(z.strictObject({ ip: z.string(), node: z.string() })),
  })
  .register(models, { id: "PoolUse" });

const processStatus = z
  .strictObject({
    mode: z.enum(["up", "server", "agent"]),
    version: z.string(),
    node: z.string(),
    datacenter: z.string(),
    startedAtMs: z.number(),
    components: z.array(
      z.strictObject({
        name: z.string(),
        state: z.enum(["ok", "starting", "degraded", "failed"]),
        summary: z.string(),
        problems: z
          .array(
            z.strictObject({
              code: problemCode,
              subject: z.string().exactOptional(),
              summary: z.string(),
              fix: z.string(),
            }),
          )
          .exactOptional()
          .describe("Present if the row is degraded or has failed."),
        details: z.record(z.string(), z.unknown()).exactOptional(),
      }),
    ),
  })
  .register(models, { id: "ProcessStatus" });

const forced = z.strictObject({ force: flag });
const done = { description: "Done." };

export function fabricOperations(fabric: FabricBackend): readonly Operation[] {
  return [
    operation({
      id: "listNetworks",
      needs: "tenant:read",
      method: "GET",
      path: "/v1/heddle/networks",
      summary: "Lists the networks of the fabric.",
      answers: {
        200: { description: "Networks, sorted by name.", schema: z.array(z.union([network, sharedNetwork])) },
      },
      async handle(call) {
        const networks = async () => (await fabric.networks()).map(fabric.withDefaults);
        const ofTenant = await networksOfTenant(call.rights(), { networks });
        return json(call, ofTenant ? listedNetworks(ofTenant) : await networks());
      },
    }),
    operation({
      id: "createNetwork",
      needs: "operator:write",
      method: "POST",
      path: "/v1/heddle/networks",
      summary:
        "Creates a network. Without `pools`, it gets an IPv4 pool that no node uses, and an IPv6 pool unless it is for Docker.",
      body: networkSpec.partial({ pools: true }),
      answers: { 201: { description: "The network.", schema: network } },
      handle: async (call, { body: { pools = [], ...spec } }) =>
        json(call, fabric.withDefaults(await fabric.createNetwork({ ...spec, pools })), {}, 201),
    }),
    operation({
      id: "updateNetwork",
      needs: "operator:write",
      method: "PUT",
      path: "/v1/heddle/networks/{name}",
      summary:
        "Adds pools to a network, and changes `separate`, `docker`, `swarm`, `routedClients`, its denied ranges and its labels. `null` removes a label, and labels that are not named stay.",
      argument: { description: "Name of the network." },
      body: z
        .strictObject({
          labels: z.record(labelText, labelText.nullable()).exactOptional(),
          pools: networkSpec.shape.pools.exactOptional().describe("Pools to add. Existing ones stay."),
          separate: networkSpec.shape.separate,
          docker: networkSpec.shape.docker,
          swarm: networkSpec.shape.swarm,
          routedClients: routedClients
            .nullable()
            .exactOptional()
            .describe("`null` takes back `closed` or `firewall`."),
          deny: ranges.describe("Ranges to deny. Existing ones stay."),
          allow: ranges.describe("Ranges to open to a tenant's network. Existing ones stay."),
          removeAllow: ranges.describe("Open ranges to close again."),
          removeDeny: ranges.describe("Denied ranges to take back."),
          allowMetadata: networkSpec.shape.allowMetadata,
        })
        .refine(
          (changes) => Object.keys(changes).length > 0,
          "Give labels, pools, separate, docker, swarm, routedClients, deny, removeDeny or allowMetadata",
        ),
      answers: { 200: { description: "The network.", schema: network } },
      handle: async (call, { body }) =>
        json(call, fabric.withDefaults(await fabric.updateNetwork(call.rest, body))),
    }),
    operation({
      id: "deleteNetwork",
      needs: "operator:write",
      method: "DELETE",
      path: "/v1/heddle/networks/{name}",
      summary: "Deletes a network. A network in use is deleted only with `force`.",
      argument: { description: "Name of the network." },
      query: forced,
      answers: { 204: done },
      handle: async ({ rest }, { query }) => {
        await fabric.deleteNetwork(rest, { force: query.force ?? false });
        return empty(204);
      },
    }),
    operation({
      id: "poolUse",
      needs: "tenant:read",
      method: "GET",
      path: "/v1/heddle/ipam",
      summary: "Shows how much of each address pool is in use.",
      query: z.strictObject({ network: z.string().exactOptional() }),
      answers: { 200: { description: "One entry per pool.", schema: z.array(poolUse) } },
      async handle(call, { query }) {
        const only = query.network || undefined;
        const ofTenant = await networksOfTenant(call.rights(), fabric);
        const chosen = ofTenant ? chosenNetworks(ofTenant, only) : [only];
        return json(call, (await Promise.all(chosen.map((name) => fabric.poolUse(name)))).flat());
      },
    }),
    operation({
      id: "listNodes",
      needs: "operator:read",
      method: "GET",
      path: "/v1/heddle/nodes",
      summary: "Lists the nodes of the fabric.",
      answers: { 200: { description: "Nodes, sorted by name.", schema: z.array(nodeShape) } },
      handle: async (call) =>
        json(
          call,
          (await fabric.nodes()).filter(({ tenant }) => !call.rights().hidesNodeOf(tenant)),
        ),
    }),
    operation({
      id: "forgetNode",
      needs: "operator:write",
      method: "DELETE",
      path: "/v1/heddle/nodes/{name}",
      summary: "Removes a node that no longer runs. With `force`, its addresses become free immediately.",
      argument: { description: "Name of the node." },
      query: forced,
      answers: { 204: done },
      handle: async ({ rest }, { query }) => {
        await fabric.forgetNode(rest, { force: query.force ?? false });
        return empty(204);
      },
    }),
  ];
}

export function localOperations(local: LocalBackend | undefined): readonly Operation[] {
  return [
    operation({
      id: "status",
      needs: "agent:read",
      method: "GET",
      path: "/v1/heddle/status",
      summary: "Shows the state of this process and of its components.",
      answers: { 200: { description: "The process and its components.", schema: processStatus } },
      handle: async (call) => json(call, await known(local).status()),
    }),
    operation({
      id: "listLeases",
      needs: "agent:read",
      method: "GET",
      path: "/v1/heddle/leases",
      summary: "Lists the addresses of the containers on this node.",
      answers: { 200: { description: "Address leases.", schema: z.array(leaseShape) } },
      handle: async (call) => json(call, await known(local).leases()),
    }),
    operation({
      id: "purgePlan",
      needs: "agent:read",
      method: "GET",
      path: "/v1/heddle/purge-plan",
      summary: "Lists the changes that a purge would make to this node's kernel state.",
      answers: {
        200: { description: "One line per step, in the format of ip(8).", schema: z.array(z.string()) },
      },
      handle: async (call) => json(call, await known(local).purgePlan()),
    }),
  ];
}

/** @throws API_NO_AGENT in a part of the process that answers for other nodes */
function known(local: LocalBackend | undefined): LocalBackend {
  if (local) return local;
  throw new FabricError(
    "API_NO_AGENT",
    "only the process on a node serves this route; send the request to an agent",
  );
}
