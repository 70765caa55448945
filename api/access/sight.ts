/**
 * Records the decisions that one token's rights made while an answer was built. Another token of the same audience
 * whose rights decide all of them alike would get the same answer, because a build is deterministic.
 *
 * Always holds: a `Viewer` offers only what is recorded, or is equal within an audience.
 *
 * Cost: one entry per distinct decision, and one look-up in the other token's rules to compare it.
 */
import { noRights, type Rights } from "../../registry/index.ts";

/** The part of a token's rights on which an answer may depend. */
export type Viewer = Pick<
  Rights,
  | "allows"
  | "assert"
  | "allowsReadingUnder"
  | "hides"
  | "hidesNodeOf"
  | "seesTenant"
  | "isConfined"
  | "isUnfiltered"
>;

type Question = Parameters<Rights["allows"]>;

interface Decisions {
  /** `folder` stands for all keys with the name as their prefix. */
  readonly resource: Question[0] | "folder";
  readonly required: Question[2];
  readonly isAllowed: Map<string, boolean>;
}

/** Estimated memory of a decision, whose name belongs to the registry. */
const decisionBytes = 64;

/** Tokens of different audiences never share an answer. */
export function audienceOf({ tenant, isConfined, isAnonymous }: Rights): string {
  return JSON.stringify([tenant, isConfined, isAnonymous]);
}

export class Sight implements Viewer {
  readonly isConfined: boolean;
  readonly isUnfiltered: boolean;
  readonly #rights: Rights;
  readonly #decisions: Decisions[] = [];
  #isClosed = false;

  constructor(rights: Rights) {
    this.#rights = rights;
    this.isConfined = rights.isConfined;
    this.isUnfiltered = rights.isUnfiltered;
  }

  get retainedBytes(): number {
    return this.#decisions.reduce((sum, { isAllowed }) => sum + isAllowed.size * decisionBytes, 0);
  }

  /** Ends the record. Every later decision fails the request, because other tokens may have the answer by then. */
  close(): void {
    this.#isClosed = true;
  }

  /** False if nothing was recorded, because the build may then have checked its rights in another way. */
  isSameFor(other: Rights): boolean {
    for (const decisions of this.#decisions)
      for (const [name, isAllowed] of decisions.isAllowed)
        if (decide(other, decisions, name) !== isAllowed) return false;
    return this.#decisions.length > 0;
  }

  allows(...[resource, name, required]: Question): boolean {
    return this.#record(resource, name, required);
  }

  assert(...[resource, name, required]: Question): void {
    this.#record(resource, name, required);
    this.#rights.assert(resource, name, required);
  }

  allowsReadingUnder(prefix: string): boolean {
    return this.#record("folder", prefix, "read");
  }

  hides(resource: Question[0], name: string): boolean {
    return this.#rights.hides(resource, name);
  }

  hidesNodeOf(owner: string | undefined): boolean {
    return this.#rights.hidesNodeOf(owner);
  }

  seesTenant(owner: string | undefined): boolean {
    return this.#rights.seesTenant(owner);
  }

  #record(resource: Decisions["resource"], name: string, required: Decisions["required"]): boolean {
    if (this.#isClosed) throw noRights.denied(resource === "folder" ? "key" : resource, "", required);
    let decisions = this.#decisions.find((each) => each.resource === resource && each.required === required);
    if (!decisions) {
      decisions = { resource, required, isAllowed: new Map() };
      this.#decisions.push(decisions);
    }
    const isAllowed = decisions.isAllowed.get(name) ?? decide(this.#rights, decisions, name);
    decisions.isAllowed.set(name, isAllowed);
    return isAllowed;
  }
}

function decide(rights: Rights, { resource, required }: Decisions, name: string): boolean {
  return resource === "folder" ? rights.allowsReadingUnder(name) : rights.allows(resource, name, required);
}
