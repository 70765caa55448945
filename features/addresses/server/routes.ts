/** `/v1/heddle/public-addresses`: the addresses for outside clients, and the nodes that announce them. */
import * as z from "zod";
import { empty, models, type Operation, operation, readableEntries } from "../../../api/index.ts";
import { type Ip, parseIp } from "../../../base/addr/index.ts";

const publicAddress = z
  .strictObject({
    address: z.string(),
    owner: z.string().describe("`service/NAME`, or `kubernetes/CLUSTER/NAMESPACE/NAME`."),
    service: z
      .string()
      .exactOptional()
      .describe("The owner's name in lower case, if it is a service of the catalog."),
    announcers: z.array(z.strictObject({ node: z.string(), by: z.enum(["arp", "ndp", "bgp"]) })),
    problem: z.string().exactOptional().describe("Why no node announces it, or which other host uses it."),
    fix: z.string().exactOptional().describe("The advice with which `problem` ends."),
  })
  .register(models, { id: "PublicAddress" });

export type PublicAddressShape = z.infer<typeof publicAddress>;

export function publicAddressOperations(
  list: () => readonly PublicAddressShape[],
  releaseCluster: (cluster: string) => Promise<void>,
  endHold: (ip: Ip) => Promise<void>,
): readonly Operation[] {
  return [
    operation({
      id: "listPublicAddresses",
      needs: "operator:read",
      method: "GET",
      path: "/v1/heddle/public-addresses",
      summary: "All public addresses, with the nodes that announce them.",
      answers: { 200: { description: "Sorted by address.", schema: z.array(publicAddress) } },
      handle: (call) => readableEntries(call, list()),
    }),
    // A cluster that the servers still watch takes its addresses back from the status of its Services.
    operation({
      id: "releaseClusterAddresses",
      needs: "operator:write",
      method: "DELETE",
      path: "/v1/heddle/public-addresses/kubernetes/{cluster}",
      summary: "Releases the public addresses of a Kubernetes cluster that has left the fabric.",
      argument: { description: "The cluster's name." },
      answers: { 204: { description: "The cluster holds no address." } },
      handle: ({ rest }) => releaseCluster(rest).then(() => empty(204)),
    }),
    operation({
      id: "endPublicAddressHold",
      needs: "operator:write",
      method: "DELETE",
      path: "/v1/heddle/public-addresses/released/{address}",
      summary: "Ends the time for which a released public address is reserved for its tenant.",
      argument: { description: "The address." },
      answers: { 204: { description: "Any service can get the address." } },
      handle: ({ rest }) => endHold(parseIp(rest)).then(() => empty(204)),
    }),
  ];
}
