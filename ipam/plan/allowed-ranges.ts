/** The ranges of the site that the operator has opened to a tenant's network. Denied ranges stay closed within them. */
import { type Cidr, parseCidr } from "../../base/addr/index.ts";
import { messageOf } from "../../base/errors/index.ts";

/** Allowed ranges per network. */
const allowedRangesMax = 64;

export interface AllowanceFields {
  /** Sorted, and never empty. */
  readonly allow?: readonly Cidr[];
}

export interface AllowanceChanges {
  /** Ranges to add. */
  readonly allow?: readonly string[];
  readonly removeAllow?: readonly string[];
}

/** Returns the fields after the changes. Removing an absent range changes nothing, so a request can be repeated. */
export function changeAllowance(
  current: readonly Cidr[] | undefined,
  changes: AllowanceChanges,
  tenant: string | undefined,
  fail: (why: string, cause?: unknown) => Error,
): AllowanceFields {
  const parse = (text: string) => {
    try {
      return parseCidr(text);
    } catch (cause) {
      throw fail(messageOf(cause), cause);
    }
  };
  const added = (changes.allow ?? []).map(parse);
  const removed = (changes.removeAllow ?? []).map(parse);
  if (added.length > 0 && tenant === undefined)
    throw fail("only the network of a tenant is closed to the ranges of the site; omit --allow");
  const both = added.find((range) => removed.includes(range));
  if (both) throw fail(`range ${both} is both allowed and taken back; omit one`);
  const allow = [...new Set([...(current ?? []), ...added])].filter((range) => !removed.includes(range));
  if (allow.length > allowedRangesMax)
    throw fail(`a network allows at most ${allowedRangesMax} ranges; combine them into wider ones`);
  return allow.length > 0 ? { allow: allow.toSorted() } : {};
}
