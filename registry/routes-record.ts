/** The record of all routes (features/routes/). It is here because views, backups and the address plan read it too. */
import type { Cidr } from "../base/addr/index.ts";
import { parseJson } from "../base/text/index.ts";

export const routesKey = "routes";

/** Returns the ranges in the JSON of the record: all, or those that name a network. */
export function routedRanges(json: string | Uint8Array = "[]", network?: string): Cidr[] {
  const routes = parseJson(json);
  const isNamed = ({ name }: { readonly name: string }) => name === network;
  return (Array.isArray(routes) ? routes : []).flatMap((route) =>
    network === undefined || route?.networks?.some(isNamed) ? (route?.range ?? []) : [],
  );
}
