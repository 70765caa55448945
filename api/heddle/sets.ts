/**
 * `/v1/heddle/plan`, `apply`, `sets` and `declaration`: sets, whose members one file declares. Besides the operator's
 * right, the backend checks the token's right on each member.
 */
import * as z from "zod";
import type { Rights, SnapshotRecord } from "../../registry/index.ts";
import { empty } from "../http/request.ts";
import { json } from "../http/route.ts";
import { type Operation, operation } from "./operation.ts";

/** A server creates them with its routes, on the first request. */
function shapes() {
  const content = z.record(z.string(), z.unknown());
  const request = z.strictObject({
    declaration: content.describe("As docs/reference/declaration.schema.json describes it."),
    files: z.record(z.string(), z.base64()).exactOptional().describe("The files that it names, by path."),
    adopt: z.boolean().exactOptional().describe("Takes over what belongs to another set, or to none."),
    plan: z
      .string()
      .exactOptional()
      .describe("ID of a plan. The apply is refused if its plan is another one."),
  });
  const step = z.strictObject({
    action: z.enum(["create", "change", "replace", "adopt", "remove"]),
    kind: z.string(),
    name: z.string(),
    from: z.string().exactOptional().describe("The set that has the member now; empty if none has it."),
    before: content.exactOptional(),
    after: content.exactOptional(),
    refusal: z.strictObject({ code: z.string(), message: z.string(), details: content }).exactOptional(),
  });
  const plan = z.strictObject({
    set: z.string(),
    id: z.string(),
    steps: z.array(step),
    unchanged: z.int(),
    unconfirmed: z
      .array(z.string())
      .exactOptional()
      .describe("After an apply: the changes that are stored, but may not be in force."),
  });
  const set = z.strictObject({
    name: z.string(),
    members: z.record(z.string(), z.int()).describe("Their number, by section of the declaration."),
    appliedAtMs: z.number(),
    restored: z
      .strictObject({ atMs: z.number(), members: z.string() })
      .exactOptional()
      .describe("The last restoration since the apply."),
    problem: z.string().exactOptional().describe("Why the fabric differs from the set."),
  });
  const imported = z.strictObject({
    declaration: content,
    leftOut: z.int().describe("Number of entries that are temporary, of another set, or cannot be declared."),
  });
  return { request, plan, set, imported };
}

type Shape<Name extends keyof ReturnType<typeof shapes>> = z.output<ReturnType<typeof shapes>[Name]>;
export type SetRequest = Shape<"request">;
export type SetPlan = Shape<"plan">;
export type PlanStep = SetPlan["steps"][number];
export type SetSummary = Shape<"set">;
export type ImportedSet = Shape<"imported">;

export interface SetBackend {
  list(): Promise<readonly SetSummary[]>;
  /** @throws SET_INVALID, SET_LIMIT, REGISTRY_PERMISSION_DENIED */
  plan(request: SetRequest, rights: Rights): Promise<SetPlan>;
  /** Returns the plan that it carried out. @throws SET_PLAN_OUTDATED, SET_BUSY, the first refusal, as `plan` */
  apply(request: SetRequest, rights: Rights): Promise<SetPlan>;
  /** Deletes the set and leaves its members. @throws SET_NOT_FOUND, SET_BUSY */
  release(name: string): Promise<void>;
  /** @throws SET_LIMIT */
  import(name: string, keyPrefix: string, rights: Rights): Promise<ImportedSet>;
}

/** Returns the stored sets, for a snapshot. */
export type SetRecords = () => Promise<readonly SnapshotRecord[]>;

export function setOperations(backend: SetBackend): readonly Operation[] {
  const { request, plan, set, imported } = shapes();
  return [
    operation({
      id: "planSet",
      needs: "operator:read",
      method: "POST",
      path: "/v1/heddle/plan",
      summary: "Compares a declaration with the fabric, and changes nothing.",
      body: request.omit({ plan: true }),
      answers: { 200: { description: "The steps of an apply, also refused ones.", schema: plan } },
      handle: async (call, { body }) => json(call, await backend.plan(body, call.rights())),
    }),
    operation({
      id: "applySet",
      needs: "operator:write",
      method: "POST",
      path: "/v1/heddle/apply",
      summary: "Changes the fabric to match a declaration. One without members removes its set.",
      body: request,
      answers: { 200: { description: "The steps that were taken.", schema: plan } },
      handle: async (call, { body }) => json(call, await backend.apply(body, call.rights())),
    }),
    operation({
      id: "listSets",
      needs: "operator:read",
      method: "GET",
      path: "/v1/heddle/sets",
      summary: "Lists the sets.",
      answers: { 200: { description: "Sets, sorted by name.", schema: z.array(set) } },
      handle: async (call) => json(call, await backend.list()),
    }),
    operation({
      id: "releaseSet",
      needs: "operator:write",
      method: "DELETE",
      path: "/v1/heddle/sets/{name}",
      summary: "Deletes a set and leaves its members in the fabric.",
      argument: { description: "Name of the set." },
      answers: { 204: { description: "Done." } },
      handle: ({ rest }) => backend.release(rest).then(() => empty(204)),
    }),
    operation({
      id: "importSet",
      needs: "operator:read",
      method: "GET",
      path: "/v1/heddle/declaration/{name}",
      summary: "Returns what the token may read and no other set has, as the declaration of a set.",
      argument: { description: "Name of the set, which need not exist." },
      query: z.strictObject({ prefix: z.string().exactOptional().describe("Selects the keys.") }),
      answers: { 200: { description: "The declaration, without secrets.", schema: imported } },
      handle: async (call, { query }) =>
        json(call, await backend.import(call.rest, query.prefix ?? "", call.rights())),
    }),
  ];
}
