/**
 * `/v1/heddle/trace`: follows a connection from one end to the other and names the first hop that breaks it. The
 * schemas also check the hops that other nodes report.
 */
import * as z from "zod";
import { isIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { assertReadableSources, deniesServices, readsEveryService } from "../access/hidden-services.ts";
import { json } from "../http/route.ts";
import { type Operation, operation } from "./operation.ts";
import { models } from "./shapes.ts";

const end = z.string().min(1).max(253);
const port = z.int().min(1).max(65_535).exactOptional();

const traceRequest = z
  .strictObject({
    from: end.describe("Container (name, id or the start of its id), address, DNS name or node that sends."),
    to: end.describe("Container, address, DNS name or node that receives."),
    port: port.describe("TCP port to connect to. Default: the port of the service, or ICMP echo."),
  })
  .register(models, { id: "TraceRequest" });

export const traceEndShape = z
  .strictObject({
    kind: z.enum(["container", "node", "outside"]),
    address: z.string().refine(isIp, "expected an IP address"),
    node: z.string().exactOptional().describe("Absent for an address outside of the fabric."),
    container: z.string().exactOptional(),
    network: z.string().exactOptional(),
  })
  .register(models, { id: "TraceEnd" });

export const traceHopShape = z
  .strictObject({
    node: z.string().describe("Node that checked the hop."),
    hop: z
      .string()
      .describe("Kind of the hop, for example `health`, `policy`, `route`, `neighbour`, `fdb`, `mtu`."),
    state: z
      .enum(["passed", "warning", "failed"])
      .describe("`warning`: not as expected or not checked, but packets pass."),
    unchecked: z.literal(true).exactOptional().describe("The warning means that the hop was not observed."),
    text: z.string(),
    cure: z.string().exactOptional(),
  })
  .register(models, { id: "TraceHop" });

const traceShape = z
  .strictObject({
    from: traceEndShape,
    to: traceEndShape.exactOptional().describe("Absent if the name has no address."),
    port,
    hops: z.array(traceHopShape).describe("In the order in which a packet passes them."),
    broken: traceHopShape.exactOptional().describe("The first failed hop; absent if the connection works."),
    undecided: z
      .literal(true)
      .exactOptional()
      .describe(
        "Only for a tenant: the destination is outside of the networks that it sees, and may be refused.",
      ),
  })
  .register(models, { id: "Trace" });

export type TraceRequest = z.infer<typeof traceRequest>;
export type TraceHop = z.infer<typeof traceHopShape>;
export type Trace = z.infer<typeof traceShape>;

export interface TraceCaller {
  /** Probes may also go to this host itself and out of the fabric. Never true for another node. */
  readonly mayProbeHosts: boolean;
  /** The trace starts in a container of this tenant, and shows only what the tenant can see. */
  readonly tenant?: string | undefined;
  /** Gets the catalog's sources behind an end. Absent if the caller may read all. @throws REGISTRY_PERMISSION_DENIED */
  readonly assertReadable?: (sources: readonly string[]) => void;
}

interface Tracer {
  trace?(request: TraceRequest, caller: TraceCaller): Promise<Trace>;
}

export function traceOperation(local: Tracer | undefined): Operation {
  return operation({
    id: "trace",
    needs: "tenant:read",
    method: "POST",
    path: "/v1/heddle/trace",
    summary:
      'Follows a connection through the nodes of both ends and sends a probe. A probe to the sender\'s own host or out of the fabric is sent only by this node, and needs `agent = "write"`.',
    body: traceRequest,
    answers: { 200: { description: "Every hop, and the first broken one.", schema: traceShape } },
    handle: async (call, { body }) => {
      if (!local?.trace)
        throw new FabricError(
          "API_NO_AGENT",
          "trace a connection: this process has no network; use an agent",
        );
      const rights = call.rights();
      const caller: TraceCaller = {
        mayProbeHosts: rights.allows("agent", call.node, "write"),
        tenant: rights.tenant,
        ...((rights.tenant === undefined ? !readsEveryService(rights) : deniesServices(rights)) && {
          assertReadable: (sources) => assertReadableSources(sources, rights),
        }),
      };
      return json(call, await local.trace(body, caller));
    },
  });
}
