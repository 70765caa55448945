/** The record of all routes (features/routes/). It is here because views, backups and the address plan read it too. */
import type { Cidr } from "../base/addr/index.ts";
import { parseJson } from "../base/text/index.ts";

export const routesKey = "routes";

/** Returns the ranges in the JSON of the record. */
export function routedRanges(json: string | Uint8Array = "[]"): Cidr[] {
  const routes = parseJson(json);
  return (Array.isArray(routes) ? routes : []).flatMap((route) => route?.range ?? []);
}
