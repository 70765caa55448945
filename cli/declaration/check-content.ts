/**
 * Checks the content of a declaration before its schema does, whether it comes from YAML, JSON or a module. A module can
 * export anything, so this walk stops at the size of a set, and what it returns is safe to walk again.
 */

import { type YamlPath, yamlLimits } from "../../base/files/index.ts";
import { setLimits } from "../../features/index.ts";
import { whyValueIsNeeded } from "../../policy/index.ts";

/** The fields whose members the user names or words freely. */
const freeFields: ReadonlySet<unknown> = new Set(["meta", "labels", "nodeMeta", "serviceMeta", "tags"]);

export interface Refusals {
  invalid(place: YamlPath, why: string): Error;
  /** `ownBytes` is the size of the text at this place. */
  tooLarge(place: YamlPath, ownBytes: number): Error;
}

/** Whether the value at this place is the user's own text, such as the value of a key or of a label. */
export function isFreeText(place: YamlPath): boolean {
  if (place[0] === "keys") return place.length > 1;
  return freeFields.has(place.at(-2)) && place.at(-3) !== "taggedAddresses" && place[0] !== "policies";
}

/** Whether the value at this place counts only towards the size of the whole set. */
export function isBulk(place: YamlPath): boolean {
  return place[0] === "keys" || (place[0] === "policies" && place.includes("ipBlock"));
}

/**
 * Returns a copy without the fields that have no value, which count as absent. Free text, labels and annotations without a
 * value stay, for the schema to refuse: absent would remove a key, or make a selector match more. @throws a refusal
 */
export function checkContent(root: unknown, { invalid, tooLarge }: Refusals): unknown {
  const place: (string | number)[] = [];
  const around = new Set<object>();
  let chars = 0;
  let otherChars = 0;
  const count = (text: string) => {
    chars += text.length + 1;
    if (!isBulk(place)) otherChars += text.length + 1;
    if (chars > setLimits.setBytesMax || otherChars > setLimits.setEntriesBytesMax)
      throw tooLarge(place, Buffer.byteLength(text));
    if (!text.isWellFormed())
      throw invalid(place, "the text has half of a surrogate pair; remove or complete it");
  };
  const member = (key: string | number, value: unknown) => {
    place.push(key);
    count(typeof key === "string" ? key : "");
    const why = value === null && place[0] === "policies" && whyValueIsNeeded(place.slice(2));
    if (why) throw invalid(place, why);
    const isKept = isFreeText(place) || place.at(-2) === "matchLabels" || place.at(-2) === "annotations";
    const copied = value === null && !isKept && typeof key === "string" ? [] : [[key, copy(value)] as const];
    place.pop();
    return copied;
  };
  const copy = (value: unknown): unknown => {
    if (typeof value === "string") count(value);
    if (typeof value !== "object" || value === null) return value;
    if (around.has(value)) throw invalid(place, "the value contains itself; remove that reference");
    if (around.size >= yamlLimits.yamlDepthMax)
      throw invalid(place.slice(0, 2), `values are nested deeper than ${yamlLimits.yamlDepthMax}`);
    const type = Object.prototype.toString.call(value).slice("[object ".length, -1);
    if (!["Object", "Array", "Module"].includes(type))
      throw invalid(place, `a value of the type ${type} is not data; use text, lists and plain objects`);
    around.add(value);
    const copied = Array.isArray(value)
      ? Array.from(value.keys(), (index) => member(index, value[index])[0]?.[1])
      : Object.fromEntries(Object.keys(value).flatMap((key) => member(key, Reflect.get(value, key))));
    around.delete(value);
    return copied;
  };
  return copy(root ?? {});
}
