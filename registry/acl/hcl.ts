/**
 * Reads the text of ACL rules: `name "label" { … }` and `name = "value"`, in HCL or JSON. Both notations produce the
 * same list of entries.
 */
import { FabricError } from "../../base/errors/index.ts";
import { type HclBody, type HclValue, isHclBody, parseHcl, withoutMark } from "../../base/files/index.ts";

/** `value` is text or the content of braces. */
export interface Entry {
  readonly name: string;
  readonly value: string | readonly Entry[];
}

/** Nested braces in rules. */
export const rulesDepthMax = 8;

/** @throws REGISTRY_INVALID */
export function parseEntries(text: string): readonly Entry[] {
  const fail = (line: number, why: string) => invalid(`line ${line}: ${why}`);
  return entriesOf(parseHcl(withoutMark(text), { depthMax: rulesDepthMax, bareWords: true, fail }));
}

function entriesOf({ entries }: HclBody): readonly Entry[] {
  return entries.map(({ name, line, value }) => ({
    name,
    value: typeof value === "string" ? value : contentOf(value, line),
  }));
}

/** HCL in JSON allows any object to be wrapped in a list. */
function contentOf(value: HclValue, line: number): readonly Entry[] {
  if (Array.isArray(value)) return (value as readonly HclValue[]).flatMap((item) => contentOf(item, line));
  if (isHclBody(value)) return entriesOf(value);
  throw invalid(`line ${line}: expected text or { … }, not ${JSON.stringify(value)}`);
}

export function invalid(why: string): FabricError {
  return new FabricError("REGISTRY_INVALID", `Failed to parse ACL rules: ${why}`);
}
