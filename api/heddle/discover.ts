/** `/v1/heddle/discover`: finds instances by the resources that they provide (registry/resource/resource-paths.ts). */
import * as z from "zod";
import { isResourcePath, providesMeta } from "../../registry/index.ts";
import { blockingRead, type ReadContext } from "../blocking/blocking.ts";
import { json } from "../http/route.ts";
import { type Operation, operation } from "./operation.ts";
import { flag, readParameters } from "./parameters.ts";
import { instanceOf, instanceShape, models } from "./shapes.ts";

/** Needs in one discovery request. */
export const needsMax = 16;

const need = z.string().max(255).refine(isResourcePath, 'expected a path such as "/cluster/1"');

const provider = z
  .strictObject({ ...instanceShape.shape, provides: z.array(z.string()) })
  .register(models, { id: "Provider" });

export function discoverOperation(context: ReadContext): Operation {
  return operation({
    id: "discover",
    needs: "guarded",
    method: "GET",
    path: "/v1/heddle/discover",
    summary: `Finds instances that provide all given resource paths. A path also matches the paths below it. Instances list their paths in the metadata key \`${providesMeta}\`, separated by spaces.`,
    query: z.strictObject({
      need: z
        .array(need)
        .min(1)
        .max(needsMax)
        .describe(
          "Resource path, for example `/cluster/1`. Can be repeated; an instance must provide all of them.",
        ),
      passing: flag.describe("Return only instances whose checks all pass."),
      ...readParameters,
    }),
    answers: { 200: { description: "Instances, sorted by node and id.", schema: z.array(provider) } },
    handle: (call, { query: { need: needs, passing = false } }) => {
      // Every change of the answer changes the topic of each need. Always using the same need ensures that the index
      // never decreases.
      const [longest = ""] = needs.toSorted((a, b) => b.length - a.length || (a < b ? -1 : 1));
      return blockingRead(context, call, { kind: "resource", path: longest }, (headers, reads) => {
        const found = reads
          .providersOf(needs)
          .map((one) => ({
            ...instanceOf(one),
            provides: (one.service.meta[providesMeta] ?? "").split(/\s+/).filter((path) => path !== ""),
          }))
          .filter(({ status }) => !passing || status === "passing");
        return json(call, found, headers);
      });
    },
  });
}
