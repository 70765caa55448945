/** `/v1/heddle/links`, `admitted` and `exports`: which datacenters this one reads, which read it, and what they see. */
import * as z from "zod";
import type { LinkStore } from "../../control/index.ts";
import { filteredHeader, readableEntries } from "../access/hidden-services.ts";
import { empty } from "../http/request.ts";
import { json } from "../http/route.ts";
import { type Operation, operation } from "./operation.ts";
import { models } from "./shapes.ts";

const texts = z.array(z.string());

const spec = z
  .strictObject({
    name: z.string().describe("Name of the other datacenter in this one."),
    servers: texts.min(1).describe("HOST:PORT of its servers."),
    token: z.string().describe("Token from `heddle token create --datacenter` in the other datacenter."),
  })
  .register(models, { id: "LinkSpec" });

const link = z
  .strictObject({
    name: z.string(),
    state: z.enum(["connected", "stale", "unreachable", "refused"]),
    servers: texts,
    learnedServers: texts.exactOptional().describe("Further servers that the link has learned and reached."),
    unreachedServers: texts
      .exactOptional()
      .describe(
        "Servers that do not answer, with the reason; present if the link depends on one of several.",
      ),
    roundTripMs: z.number().exactOptional(),
    ageMs: z.int().exactOptional().describe("Maximum age of the copy; absent before the first contact."),
    services: z.int(),
    leftOutCount: z.int().describe("Number of instances without a locally usable address."),
    leftOut: texts.describe("The first of them, with the reason."),
    overlaps: texts.describe("Pools of the other datacenter that overlap a local range."),
    certificateUntilMs: z.int(),
    error: z.string().exactOptional(),
  })
  .register(models, { id: "Link" });

const admitted = z
  .strictObject({ name: z.string(), revoked: z.boolean(), certificateUntilMs: z.int() })
  .register(models, { id: "AdmittedDatacenter" });

const exported = z
  .strictObject({ service: z.string(), instances: z.int() })
  .register(models, { id: "Export" });

const done = { 204: { description: "Done." } };
const allExports = { 200: { description: "All exports.", schema: z.array(exported) } };

export function linkOperations(linkStore: LinkStore): readonly Operation[] {
  return [
    operation({
      id: "listLinks",
      needs: "operator:read",
      method: "GET",
      path: "/v1/heddle/links",
      summary: "The links to other datacenters, as the responding server sees them.",
      answers: { 200: { description: "Nearest first.", schema: z.array(link) } },
      handle: async (call) => {
        const all = await linkStore.links();
        // A line begins with the service, and goes on with the ID of the instance, which often repeats that name.
        const isSeen = (line: string) =>
          call.rights().allows("service", line.split(" (", 1)[0] ?? "", "read");
        const seen = all.map((each) => ({ ...each, leftOut: each.leftOut.filter(isSeen) }));
        return json(call, seen, all.every(({ leftOut }) => leftOut.every(isSeen)) ? {} : filteredHeader);
      },
    }),
    operation({
      id: "addLink",
      needs: "operator:write",
      method: "POST",
      path: "/v1/heddle/links",
      summary: "Adds a link to another datacenter.",
      body: spec,
      answers: { 201: { description: "The link.", schema: link } },
      handle: async (call, { body }) => json(call, await linkStore.addLink(body), {}, 201),
    }),
    operation({
      id: "removeLink",
      needs: "operator:write",
      method: "DELETE",
      path: "/v1/heddle/links/{name}",
      summary: "Removes a link and its key.",
      argument: { description: "Name of the link." },
      answers: done,
      handle: ({ rest }) => linkStore.removeLink(rest).then(() => empty(204)),
    }),
    operation({
      id: "listAdmitted",
      needs: "operator:read",
      method: "GET",
      path: "/v1/heddle/admitted",
      summary: "The datacenters that have a link to this one.",
      answers: { 200: { description: "By name.", schema: z.array(admitted) } },
      handle: async (call) => json(call, await linkStore.admitted()),
    }),
    operation({
      id: "revokeAdmitted",
      needs: "operator:write",
      method: "DELETE",
      path: "/v1/heddle/admitted/{name}",
      summary: "Revokes the certificate of another datacenter's link to this one.",
      argument: { description: "The name for which its token was created." },
      answers: done,
      handle: ({ rest }) => linkStore.revoke(rest).then(() => empty(204)),
    }),
  ];
}

export function exportOperations(linkStore: LinkStore): readonly Operation[] {
  const path = "/v1/heddle/exports";
  return [
    operation({
      id: "listExports",
      needs: "operator:read",
      method: "GET",
      path,
      summary: "The services that linked datacenters can read.",
      answers: allExports,
      handle: (call) => readableEntries(call, linkStore.exports()),
    }),
    operation({
      id: "addExports",
      needs: "operator:write",
      method: "POST",
      path,
      summary: "Exports services; `*` exports those of the operator.",
      body: z.strictObject({ services: texts.min(1) }).register(models, { id: "ExportSpec" }),
      answers: allExports,
      handle: (call, { body }) =>
        linkStore.addExports(body.services).then(() => readableEntries(call, linkStore.exports())),
    }),
    operation({
      id: "removeExports",
      needs: "operator:write",
      method: "DELETE",
      path: `${path}/{services}`,
      summary: "Stops exporting services.",
      argument: { description: "Names, separated by commas." },
      answers: allExports,
      handle: (call) =>
        linkStore.removeExports(call.rest.split(",")).then(() => readableEntries(call, linkStore.exports())),
    }),
  ];
}
