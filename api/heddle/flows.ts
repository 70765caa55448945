/** `/v1/heddle/flows`: the recent and the new connections of all nodes. The schemas also check what nodes report. */
import * as z from "zod";
import { isIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { json } from "../http/route.ts";
import { type Operation, operation } from "./operation.ts";
import { flag, wholeNumber } from "./parameters.ts";
import { models } from "./shapes.ts";

/** Maximum number of flows in one response. */
export const flowsShownMax = 1000;
const flowsShownDefault = 100;

const address = z.string().refine(isIp, "expected an IP address");
const port = z.int().min(0).max(65_535);
const name = z.string().exactOptional();
const filterText = z.string().min(1).max(320).exactOptional();

const endShape = z
  .object({
    kind: z.enum(["container", "node", "outside"]),
    address,
    node: name,
    network: name,
    container: name.describe("Absent if its node did not answer, or no longer knows the name."),
    service: name.describe(
      "A service that is registered at the address; for a destination, that of the port.",
    ),
    services: z.array(z.string()).exactOptional().describe("All services, if there are several."),
    names: z
      .array(z.string())
      .exactOptional()
      .describe("Outside DNS names by which the client found this destination, the newest first."),
    hasMoreNames: z
      .literal(true)
      .exactOptional()
      .describe("`names` has its maximum length, so it may lack some."),
    isInternal: z
      .literal(true)
      .exactOptional()
      .describe("No rule by name admits this address, although the client found it by one."),
  })
  .register(models, { id: "FlowEnd" });

export const flowShape = z
  .object({
    atMs: z.number().describe("Unix time of the latest packet that is known."),
    node: z.string().describe("The node that refused the flow, or the last one that allowed it."),
    verdict: z.enum(["allowed", "refused"]),
    protocol: z.string().describe("`tcp`, `udp`, `sctp`, `icmp`, or the number of another protocol."),
    port: port.exactOptional().describe("Port of the destination."),
    from: endShape,
    to: endShape,
    via: z
      .object({ address, port, service: name })
      .exactOptional()
      .describe("The service address or published port that the client dialled."),
    gateway: name.describe("The node to which the client's node sends the packets of this route at present."),
    policy: name.describe("The first of `policies`."),
    policies: z
      .array(z.string())
      .exactOptional()
      .describe(
        "`NETWORK/NAME` of the policies that allow the flow, or that select an end and do not allow it.",
      ),
    rule: name.describe(
      "Cause of a refusal: `ingress`, `egress`, `isolated`, `internal`, `separate`, `not-router`, `routed-client`, `outside-query`, `route`, `route-inbound`, `route-exit`, `unencrypted`, `unlabelled`, `unchecked`, `ended`, `dns` or `source:ROW`.",
    ),
    reason: name.describe("The cause in words. For an allowed flow: why a new one would not be allowed."),
    audit: z
      .object({ policies: z.array(z.string()), rules: z.array(z.string()), reason: z.string() })
      .exactOptional()
      .describe("The flow was allowed, and these policies in audit mode would refuse it."),
    query: name.describe("The name in a DNS query that a policy refused, or would refuse."),
    isPickedUp: z
      .literal(true)
      .exactOptional()
      .describe("The node saw no handshake, as after a flush of conntrack, so the direction may be wrong."),
    count: z.int().describe("Connections that differ only in the client's port. Floods are sampled."),
    open: z.int().exactOptional().describe("How many of them are open; absent for none, and with a cursor."),
  })
  .register(models, { id: "Flow" });

export const refusalCountShape = z.object({
  policy: name.describe("`NETWORK/NAME`. A packet counts for each policy that selects the end."),
  rule: z.string().describe("As in a flow."),
  packets: z.number(),
});

const labels = z.record(z.string(), z.string());

export const labelledContainerShape = z
  .object({
    node: z.string(),
    network: z.string(),
    name: z.string(),
    addresses: z.array(address),
    labels: labels.describe("Only those that stay when it is recreated, and those of `labelKeys`."),
    identity: z.array(z.string()).describe("The keys of the labels that name its workload."),
    pod: z
      .object({ cluster: z.string(), namespace: z.string() })
      .exactOptional()
      .describe("For a pod, whose `labels` are those in Kubernetes."),
    hasEnded: z.literal(true).exactOptional(),
    startedAtMs: z.number().exactOptional().describe("Unix time at which it got its address."),
    endedAtMs: z.number().exactOptional(),
    portRange: z
      .object({ first: port, last: port })
      .exactOptional()
      .describe("Its `ip_local_port_range`; absent if the node could not read it."),
    lookups: z
      .object({
        answered: z.array(z.string()).describe("Names that exist."),
        failed: z.array(z.string()).describe("Names for which no server has answered."),
        isFull: z
          .literal(true)
          .exactOptional()
          .describe("There were too many names, and the lists are empty."),
        lacksAddresses: z
          .literal(true)
          .exactOptional()
          .describe("The node has forgotten the names of some destinations."),
        isOlderThanAgent: z
          .literal(true)
          .exactOptional()
          .describe("Lookups from before the agent's start are missing."),
      })
      .exactOptional()
      .describe("The outside names that it has asked Heddle's DNS for. Absent for pods."),
  })
  .register(models, { id: "LabelledContainer" });

const nodeNote = z.object({ node: z.string(), reason: z.string() });

const flowsShape = z
  .object({
    flows: z.array(flowShape).describe("The oldest first."),
    omitted: z.int().describe("Flows beyond the limit. Each source keeps a share, and its newest flows."),
    refusals: z
      .array(refusalCountShape)
      .describe("Exact counts of the observed nodes; filters do not apply."),
    audits: z
      .array(refusalCountShape)
      .exactOptional()
      .describe("The same for packets that policies in audit mode would refuse; absent for none."),
    containers: z
      .array(labelledContainerShape)
      .exactOptional()
      .describe("With `labels`: the running and the recently ended containers; filters do not apply."),
    unobserved: z.array(nodeNote).describe("Nodes whose flows are missing."),
    incomplete: z.array(nodeNote).describe("Nodes that report only a part of their flows."),
    unaskedNodes: z
      .int()
      .describe("Nodes beyond the limit of one request. Nodes that the filters name are asked first."),
    cursor: name.describe("With `follow` or `cursor`: the value for the next request."),
  })
  .register(models, { id: "Flows" });

export const flowFilterShape = z.object({
  verdict: z.enum(["allowed", "refused"]).exactOptional(),
  audit: z.boolean().exactOptional(),
  from: filterText.describe("Container, service, node, address or address block of the client."),
  to: filterText.describe("The same for the destination, or for what the client dialled or looked up."),
  node: filterText.describe("Node of either end."),
  network: filterText.describe("Network of either end."),
  policy: filterText.describe("`NETWORK/NAME` or `NAME`."),
  port: port.exactOptional(),
});

const flowsQuery = z.strictObject({
  ...flowFilterShape.shape,
  port: wholeNumber
    .pipe(port)
    .exactOptional()
    .describe("Port of the destination, or the one that the client dialled."),
  dropped: flag.describe("The same as `verdict=refused`."),
  audit: flag.describe("Only flows that a policy in audit mode would refuse."),
  halves: flag.describe(
    "Also list the client's half of a connection to a published port of another node, as its policies see it.",
  ),
  labels: flag.describe("Also list `containers`. Those of a node need `node:read`."),
  labelKeys: filterText.describe("With `labels`: keys of further labels, separated by commas."),
  limit: wholeNumber
    .pipe(z.number().max(flowsShownMax))
    .exactOptional()
    .describe(
      `Default: ${flowsShownDefault}; maximum: ${flowsShownMax}. With 0, only \`refusals\` are read.`,
    ),
  follow: flag.describe(
    "Also return a cursor. The nodes then collect new flows until no request has come for 15 s.",
  ),
  cursor: z
    .string()
    .regex(/^[\da-f]{16}\.\d{1,9}$/, "expected the cursor of the previous response")
    .exactOptional()
    .describe("Return the flows since the response with this cursor, at once. Keep the filters the same."),
});

export type FlowEnd = z.infer<typeof endShape>;
export type Flow = z.infer<typeof flowShape>;
export type Flows = z.infer<typeof flowsShape>;
export type LabelledContainer = z.infer<typeof labelledContainerShape>;
export type FlowFilter = z.infer<typeof flowFilterShape>;
export type RefusalCount = z.infer<typeof refusalCountShape>;

export interface FlowsRequest {
  readonly filter: FlowFilter;
  readonly limit: number;
  /** `start`, or the cursor of the previous response. */
  readonly follow?: string | undefined;
  readonly mayReadService: (name: string) => boolean;
  /** Only the flows of this tenant's containers. */
  readonly tenant?: string | undefined;
  readonly withHalves?: boolean;
  readonly labels?: { readonly keys: readonly string[]; readonly mayRead: (node: string) => boolean };
}

interface FlowSource {
  flows?(request: FlowsRequest): Promise<Flows>;
}

export function flowsOperation(local: FlowSource | undefined): Operation {
  return operation({
    id: "flows",
    needs: "tenant:read",
    method: "GET",
    path: "/v1/heddle/flows",
    summary: "Lists allowed and refused connections of all nodes. Names of services need `service:read`.",
    query: flowsQuery,
    answers: { 200: { description: "The flows, and the nodes that were not observed.", schema: flowsShape } },
    handle: async (call, { query: { limit = flowsShownDefault, follow, cursor, ...query } }) => {
      const { dropped, audit, halves, labels: withLabels, labelKeys, ...filter } = query;
      if (!local?.flows)
        throw new FabricError("API_NO_AGENT", "list flows: this process knows no nodes; use an agent");
      const rights = call.rights();
      const request: FlowsRequest = {
        filter: { ...filter, ...(dropped && { verdict: "refused" }), ...(audit && { audit }) },
        limit,
        tenant: rights.tenant,
        follow: cursor ?? (follow ? "start" : undefined),
        mayReadService: (service) => rights.allows("service", service, "read"),
        ...(halves && { withHalves: true }),
        ...(withLabels && {
          labels: {
            keys: labelKeys?.split(",") ?? [],
            mayRead: (node) => rights.allows("node", node, "read"),
          },
        }),
      };
      return json(call, await local.flows(request));
    },
  });
}
