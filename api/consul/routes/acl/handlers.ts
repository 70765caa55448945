/** Builds the handlers of ACL routes. Each builder stands for one required right, so no handler checks it itself. */
import type { Clock } from "../../../../base/clock/index.ts";
import type { ServerAcl } from "../../../access/access.ts";
import { blockingRead, type ReadContext } from "../../../blocking/blocking.ts";
import { assertDatacenter, refuseUnsupported } from "../../../blocking/read-mode.ts";
import { BodyFields } from "../../../http/body-fields.ts";
import { badRequest, type Query } from "../../../http/query.ts";
import { type Call, json, type RouteHandler } from "../../../http/route.ts";

export interface AclContext extends ReadContext {
  readonly acl: ServerAcl;
  readonly isFromNode: (call: Call) => boolean;
  readonly clock: Clock;
}

/** Returns the JSON of the response. */
type Action = (call: Call, body: BodyFields) => Promise<unknown>;

/** A blocking read that requires `acl = "read"`, before the wait and after it. */
export function reading(context: AclContext, read: (call: Call) => unknown): RouteHandler {
  return (call) => {
    call.rights().assert("acl", "", "read");
    return blockingRead(context, call, { kind: "acl" }, (headers) => {
      call.rights().assert("acl", "", "read");
      return json(call, read(call), headers);
    });
  };
}

/** A write that requires `acl = "write"`. */
export function writing(context: AclContext, write: Action): RouteHandler {
  const handle = withoutRights(context, write);
  return (call) => {
    call.rights().assert("acl", "", "write");
    return handle(call);
  };
}

/** A write that every client may attempt. */
export function withoutRights({ registry }: AclContext, write: Action): RouteHandler {
  return async (call) => {
    refuseUnsupported(call.query);
    assertDatacenter(call.query, registry.datacenter);
    return json(call, await write(call, bodyOf(call)));
  };
}

/** The body may be absent. Consul's Go client then sends `null`, for example for a template without variables. */
export function bodyOf({ request: { method, body } }: Call): BodyFields {
  const isAbsent = body.length < 8 && ["", "null"].includes(Buffer.from(body).toString().trim());
  return isAbsent || method === "DELETE" ? BodyFields.of({}, "") : BodyFields.parse(body);
}

export function maySeeSecrets(call: Call): boolean {
  return call.rights().allows("acl", "", "write");
}

/** Filters by parameter. Each gets the parameter's value in lower case. */
export type ListFilters<Entry> = Readonly<Record<string, (entry: Entry, value: string) => boolean>>;

const generalParameters = new Set(
  "cached consistent dc index max_stale ns partition pretty stale wait".split(" "),
);

/**
 * Applies the filter that the query names. Scripts delete the entries of a filtered list, so an unknown or empty filter
 * is an error instead of a complete list. @throws API_BAD_REQUEST
 */
export function filtered<Entry>(
  entries: readonly Entry[],
  query: Query,
  filters: ListFilters<Entry>,
): readonly Entry[] {
  const [name, ...others] = query.names().filter((each) => !generalParameters.has(each));
  if (name === undefined) return entries;
  const known = Object.keys(filters).join(", ");
  const matches = Object.hasOwn(filters, name) ? filters[name] : undefined;
  if (!matches)
    throw badRequest(`Unknown filter ${JSON.stringify(name)}; this list has ${known || "no filters"}`);
  if (others.length > 0 || query.all(name).length > 1)
    throw badRequest(`can only filter by one of ${known} at a time`);
  const value = query.get(name).toLowerCase();
  if (value === "") throw badRequest(`The filter "${name}" is empty; give it a value or omit it`);
  return entries.filter((entry) => matches(entry, value));
}
