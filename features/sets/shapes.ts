/** The requests and responses of the routes for sets. */
import * as z from "zod";

const content = z.record(z.string(), z.unknown());

export const setRequestShape = z.strictObject({
  declaration: content.describe("As docs/reference/declaration.schema.json describes it."),
  files: z.record(z.string(), z.base64()).exactOptional().describe("The files that it names, by path."),
  adopt: z.boolean().exactOptional().describe("Takes over what belongs to another set, or to none."),
  replace: z
    .boolean()
    .exactOptional()
    .describe("Replaces a set of this name that seems to come from another file."),
  plan: z.string().exactOptional().describe("ID of a plan. The apply is refused if its plan is another one."),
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

export const setPlanShape = z.strictObject({
  set: z.string(),
  id: z.string(),
  steps: z.array(step),
  unchanged: z.int(),
  unconfirmed: z
    .array(z.string())
    .exactOptional()
    .describe("After an apply: the changes that are stored, but may not be in force."),
});

export const setSummaryShape = z.strictObject({
  name: z.string(),
  members: z.record(z.string(), z.int()).describe("Their number, by section of the declaration."),
  appliedAtMs: z.number(),
  restored: z
    .strictObject({ atMs: z.number(), members: z.string() })
    .exactOptional()
    .describe("The last restoration since the apply."),
  problem: z.string().exactOptional().describe("Why the fabric differs from the set."),
});

export const importedSetShape = z.strictObject({
  declaration: content,
  leftOut: z.int().describe("Number of entries that are temporary, of another set, or cannot be declared."),
});

export const keyOwnerShape = z.strictObject({
  isOwned: z.boolean().describe("A set declares the key, so the servers undo other changes to it."),
  set: z
    .string()
    .exactOptional()
    .describe("Absent unless the set is the tenant's own, or the token has `operator:read`."),
});

export type KeyOwner = z.output<typeof keyOwnerShape>;
export type SetRequest = z.output<typeof setRequestShape>;
export type SetPlan = z.output<typeof setPlanShape>;
export type PlanStep = SetPlan["steps"][number];
export type SetSummary = z.output<typeof setSummaryShape>;
export type ImportedSet = z.output<typeof importedSetShape>;
