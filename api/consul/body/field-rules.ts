/** Rules for all request bodies: unsupported fields are rejected by name, and absent fields get their default. */
import { FabricError } from "../../../base/errors/index.ts";
import type { BodyFields } from "../../http/body-fields.ts";

/** @throws API_UNSUPPORTED if one of the fields has a value */
export function refuse(body: BodyFields, names: readonly string[], what: string): void {
  for (const name of names) {
    if (!isEmpty(body.value(name)))
      throw new FabricError("API_UNSUPPORTED", `Heddle does not support ${name} in a ${what}`);
  }
}

/** Also true for the empty values in responses, so that clients can send a response back. */
export function isEmpty(value: unknown): boolean {
  if (typeof value !== "object" || value === null)
    return [undefined, null, "", false, 0].includes(value as never);
  return Object.values(value).every(isEmpty);
}

/** Removes absent fields, so that they get their default. */
export function present<T extends Readonly<Record<string, unknown>>>(
  fields: T,
): { [K in keyof T]?: Exclude<T[K], undefined> } {
  return Object.fromEntries(
    Object.entries(fields).filter(([, value]) => value !== undefined && value !== ""),
  ) as {
    [K in keyof T]?: Exclude<T[K], undefined>;
  };
}
