/** Tells an empty list from a hidden one. Lists only leave out what a token may not read, so its rules must decide. */
import type { RightsAnswer } from "../../api/index.ts";

export type Resource = "service" | "node" | "key";

/** Returns whether some entries of this kind may be hidden from the token. */
export function mayHide({ enabled, defaultAccess, rules }: RightsAnswer, resource: Resource): boolean {
  if (!enabled) return false;
  const own = rules.filter((rule) => rule.resource === resource);
  if (own.some(({ access }) => access === "deny")) return true;
  return defaultAccess === "deny" && !own.some(({ match, name }) => match === "prefix" && name === "");
}
