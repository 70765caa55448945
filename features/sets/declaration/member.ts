/** A member of a set, and what an apply or a restoration does with it. */
import type { FabricError } from "../../../base/errors/index.ts";
import type { PlanStep } from "../shapes.ts";
import type { Kind, Source } from "./kind.ts";
import type { Section } from "./schema.ts";

/** Stored in the record of its set. */
export interface SetMember {
  readonly section: Section;
  readonly name: string;
  readonly spec: object;
  readonly source?: Source;
}

export interface SetChange {
  readonly member: SetMember;
  readonly kind: Kind;
  /** The member's current state; absent if the fabric has no member of that name. */
  readonly before: object | undefined;
  action: PlanStep["action"] | "keep";
  refusal?: FabricError;
}
