/**
 * One object for equal values that many records repeat, such as the tags of a service's instances. A full garbage
 * collection visits every object, and delays a large server by that time.
 */

/** Rare values push out frequent ones, which are then stored once more. */
const valuesMax = 1024;
const textLengthMax = 1024;

const values = new Map<string, unknown>();

/** Returns an earlier value with the same JSON, or this one. The value must be plain JSON, and nobody may change it. */
export function interned<T extends object | string>(value: T): T {
  const text = JSON.stringify(value);
  const known = values.get(text) as T | undefined;
  if (known !== undefined) return known;
  if (text.length > textLengthMax) return value;
  if (values.size >= valuesMax) values.clear();
  values.set(text, value);
  return value;
}
