/**
 * The stored form of sets, as JSON. Backups have the same records. Pure.
 *
 *   sets/declared/<name>         the set, with its members or with the IDs of its parts
 *   sets/declared/<name>/<id>    `{ members }`, a part of a large set; the ID is a hash of the content
 *
 * A part counts only while its set names it, so one write of the first record changes the whole set. The previous release
 * reads no parts.
 */
import { parseJson } from "../base/text/index.ts";
import { declaredSetsPrefix } from "./keys.ts";
import type { DeclaredMember } from "./tenancy/member-tenants.ts";

export interface DeclaredSet<Member = DeclaredMember> {
  readonly members: readonly Member[];
  /** Present until the apply has finished: former members, which the set owns until they are removed. */
  readonly leaving?: readonly Member[];
  /** Accessor ID of the token that applied the set, or `owner` for root; "" for the anonymous token, and without ACLs. */
  readonly accessor: string;
  readonly appliedAtMs: number;
}

/** The first record of a set. With parts, `members` and `leaving` are empty. */
export interface SetHead<Member = DeclaredMember> extends DeclaredSet<Member> {
  readonly parts?: readonly string[];
  readonly leavingParts?: readonly string[];
}

export function setPartKey(set: string, id: string): string {
  return `${declaredSetsPrefix}${set}/${id}`;
}

/** Returns the set that a record belongs to, and whether the record is a part. */
export function setOfKey(key: string): { readonly name: string; readonly isPart: boolean } | undefined {
  if (!key.startsWith(declaredSetsPrefix)) return undefined;
  const [name = "", id] = key.slice(declaredSetsPrefix.length).split("/");
  return { name, isPart: id !== undefined };
}

/** Returns the sets among any records, by name. A set that lacks a part counts as one whose apply did not finish. */
export function declaredSetsIn<Member = DeclaredMember>(
  records: readonly { readonly key: string; readonly value: Uint8Array }[],
): Map<string, DeclaredSet<Member>> {
  const values = new Map(records.flatMap(({ key, value }) => (setOfKey(key) ? [[key, value]] : [])));
  const sets = new Map<string, DeclaredSet<Member>>();
  for (const [key, value] of values) {
    const { name = "", isPart } = setOfKey(key) ?? {};
    if (isPart) continue;
    const { parts = [], leavingParts = [], ...head }: SetHead<Member> = Object(parseJson(value));
    const membersOf = (id: string): readonly Member[] => {
      const part = values.get(setPartKey(name, id));
      return (part && Object(parseJson(part)).members) ?? [];
    };
    const isUnfinished = head.leaving || parts.some((id) => !values.has(setPartKey(name, id)));
    sets.set(name, {
      ...head,
      members: parts.flatMap(membersOf).concat(head.members ?? []),
      ...(isUnfinished && { leaving: leavingParts.flatMap(membersOf).concat(head.leaving ?? []) }),
    });
  }
  return sets;
}
