/** The name of a login's token, from the `TokenNameFormat` of its auth method. It is only shown, and grants nothing. */
import { randomBytes } from "node:crypto";
import type { AclRecords } from "../../../registry/index.ts";
import { badRequest } from "../../http/query.ts";
import { variablePattern } from "./bindings.ts";
import type { Identity } from "./verifier.ts";

type Method = Pick<AclRecords["authMethods"], "name" | "type" | "tokenNameFormat">;

/** A long claim must not make the login fail. */
const nameCharsMax = 256;

const ownVariables = ({ name, type }: Method) => ({ auth_method_name: name, auth_method_type: type });

/** @param variables those of the method's binding rules @throws API_BAD_REQUEST */
export function assertTokenNameFormat(method: Method, variables: readonly string[]): void {
  const known = [...Object.keys(ownVariables(method)), ...variables];
  for (const [, name = ""] of (method.tokenNameFormat ?? "").matchAll(variablePattern))
    if (!known.includes(name.trim()))
      throw badRequest(
        `Invalid Auth Method: TokenNameFormat has an unknown variable; use ${known.join(", ")}`,
      );
}

/** Ends with a random number, as in Consul. Returns undefined for a method without a format. */
export function tokenName(method: Method, { attributes }: Identity): string | undefined {
  if (method.tokenNameFormat === undefined) return undefined;
  const values = new Map(Object.entries(ownVariables(method)));
  for (const [group, claims] of Object.entries(attributes))
    for (const [name, value] of Object.entries(claims))
      if (typeof value === "string") values.set(`${group}.${name}`, value);
  const text = method.tokenNameFormat.replace(
    variablePattern,
    (_, name: string) => values.get(name.trim()) ?? "",
  );
  return `${text.slice(0, nameCharsMax).toWellFormed()}-${randomBytes(8).readBigUInt64BE()}`;
}
