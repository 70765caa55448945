/**
 * `/v1/heddle/plan`, `apply`, `sets`, `key-owner` and `declaration`: sets, whose members one file declares. Besides the operator's
 * right, the planner checks the token's right on each member. A tenant has the sets with its prefix.
 */
import * as z from "zod";
import { empty, json, type Operation, operation } from "../../api/index.ts";
import { setLimits } from "./limits.ts";
import type { Sets } from "./sets.ts";
import { importedSetShape, keyOwnerShape, setPlanShape, setRequestShape, setSummaryShape } from "./shapes.ts";

/** `sets` loads the planner at the first request about sets. */
export function setOperations(sets: () => Promise<Sets>): readonly Operation[] {
  return [
    operation({
      id: "planSet",
      needs: "tenant:read",
      method: "POST",
      path: "/v1/heddle/plan",
      summary: "Compares a declaration with the fabric, and changes nothing.",
      body: setRequestShape.omit({ plan: true }),
      longBodyBytesMax: setLimits.setRequestBytesMax,
      answers: { 200: { description: "The steps of an apply, also refused ones.", schema: setPlanShape } },
      handle: async (call, { body }) => json(call, await (await sets()).plan(body, call.rights())),
    }),
    operation({
      id: "applySet",
      needs: "tenant:write",
      method: "POST",
      path: "/v1/heddle/apply",
      summary: "Changes the fabric to match a declaration. One without members removes its set.",
      body: setRequestShape,
      longBodyBytesMax: setLimits.setRequestBytesMax,
      answers: { 200: { description: "The steps that were taken.", schema: setPlanShape } },
      handle: async (call, { body }) => json(call, await (await sets()).apply(body, call.rights())),
    }),
    operation({
      id: "listSets",
      needs: "tenant:read",
      method: "GET",
      path: "/v1/heddle/sets",
      summary: "Lists the sets.",
      answers: { 200: { description: "Sets, sorted by name.", schema: z.array(setSummaryShape) } },
      handle: async (call) => json(call, await (await sets()).list(call.rights().tenant)),
    }),
    operation({
      id: "keyOwner",
      needs: "guarded",
      method: "GET",
      path: "/v1/heddle/key-owner/{key}",
      summary: "Shows whether a set owns a key.",
      argument: { description: "Name of the key, which need not exist." },
      answers: { 200: { description: "Its owner.", schema: keyOwnerShape } },
      handle: async (call) => {
        const rights = call.rights();
        rights.assert("key", call.rest, "read");
        return json(call, await (await sets()).ownerOfKey(call.rest, rights));
      },
    }),
    operation({
      id: "releaseSet",
      needs: "tenant:write",
      method: "DELETE",
      path: "/v1/heddle/sets/{name}",
      summary: "Deletes a set and leaves its members in the fabric.",
      argument: { description: "Name of the set." },
      answers: { 204: { description: "Done." } },
      handle: async (call) => (await sets()).release(call.rest, call.rights().tenant).then(() => empty(204)),
    }),
    operation({
      id: "importSet",
      needs: "tenant:read",
      method: "GET",
      path: "/v1/heddle/declaration/{name}",
      summary: "Returns what the token may read and no other set has, as the declaration of a set.",
      argument: { description: "Name of the set, which need not exist." },
      query: z.strictObject({ prefix: z.string().exactOptional().describe("Selects the keys.") }),
      answers: { 200: { description: "The declaration, without secrets.", schema: importedSetShape } },
      handle: async (call, { query }) =>
        json(call, await (await sets()).import(call.rest, query.prefix ?? "", call.rights())),
    }),
  ];
}
