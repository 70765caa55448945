/** The limits of prepared queries, and the keys that a query has. Pure, and apart from the writer, which loads at its first use. */
import { FabricError } from "../../base/errors/index.ts";
import type { Write } from "../../store/index.ts";
import { encodeQuery } from "../codec.ts";
import { queryKey, queryNameKey } from "../keys.ts";
import type { QueryEntry, QueryRecord } from "../model.ts";
import { assertTemplate } from "./query-template.ts";

/** Prepared queries. */
export const queriesMax = 4096;
/** Prepared query as JSON. */
export const queryBytesMax = 8 * 1024;

/** @throws REGISTRY_INVALID */
export function assertQuery(record: QueryRecord): void {
  assertTemplate(record);
  if (encodeQuery(record).length > queryBytesMax)
    throw new FabricError(
      "REGISTRY_INVALID",
      `write a prepared query: it is larger than ${queryBytesMax} bytes`,
    );
}

/** Deletes the query and releases its name. */
export function deletionsOf(query: QueryEntry): Write[] {
  const writes: Write[] = [{ op: "delete", key: queryKey(query.id) }];
  if (isNamed(query)) writes.push({ op: "delete", key: queryNameKey(query.name) });
  return writes;
}

/** The template that matches every name has an empty name. */
export function isNamed({ name, template }: QueryRecord): boolean {
  return name !== "" || template !== undefined;
}
