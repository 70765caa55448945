/** The routes that policies, roles, auth methods and binding rules have in common: list, create, read, update, delete. */
import { randomUUID } from "node:crypto";
import { FabricError } from "../../../../base/errors/index.ts";
import {
  type AclEntry,
  type AclKind,
  type AclRecords,
  aclTitles,
  isUuid,
  type TableWriter,
} from "../../../../registry/index.ts";
import type { BodyFields } from "../../../http/body-fields.ts";
import { badRequest } from "../../../http/query.ts";
import { argument, type Call, type Route } from "../../../http/route.ts";
import { type AclContext, filtered, type ListFilters, reading, writing } from "./handlers.ts";

type Find<Kind extends AclKind> = (argument: string) => AclEntry<Kind> | undefined;

interface Collection<Kind extends AclKind> {
  readonly kind: Kind;
  readonly path: string;
  readonly listPath: string;
  readonly writer: TableWriter<Kind>;
  readonly filters?: ListFilters<AclEntry<Kind>>;
  list(): readonly AclEntry<Kind>[];
  /** Finds the entry at `path/ARGUMENT`. */
  readonly find: Find<Kind>;
  /** Finds the entry at `path/name/ARGUMENT`. */
  readonly findNamed?: Find<Kind>;
  /** @throws API_BAD_REQUEST */
  parse(id: string, body: BodyFields, current?: AclEntry<Kind>): AclRecords[Kind] | Promise<AclRecords[Kind]>;
  readonly show: (entry: AclEntry<Kind>, call: Call) => object;
  /** Default: `show`. */
  readonly showListed?: (entry: AclEntry<Kind>, call: Call) => object;
}

export function collectionRoutes<Kind extends AclKind>(
  context: AclContext,
  collection: Collection<Kind>,
): Route[] {
  const { kind, path, listPath, writer, filters = {}, find, findNamed, show, showListed = show } = collection;
  const title = aclTitles[kind];
  const noun = title.toLowerCase();
  const argumentOf = (call: Call) => argument(call, `Missing ${noun} ID or name`);
  const existing = (call: Call, lookUp: Find<Kind>) => {
    const entry = lookUp(argumentOf(call));
    if (entry) return entry;
    const code = kind === "policies" ? "REGISTRY_POLICY_NOT_FOUND" : "REGISTRY_ACL_NOT_FOUND";
    throw new FabricError(code, `Requested ${noun} does not exist: ACL not found`);
  };

  const list = reading(context, (call) =>
    filtered(collection.list(), call.query, filters).map((entry) => showListed(entry, call)),
  );
  const readBy = (lookUp: Find<Kind>) => reading(context, (call) => show(existing(call, lookUp), call));
  const create = writing(context, async (call, body) => {
    if (body.text("id")) throw badRequest(`Cannot specify the ${title} ID when creating a new ${noun}`);
    return show(await writer.create(await collection.parse(randomUUID(), body)), call);
  });
  const update = writing(context, async (call, body) => {
    const current = existing(call, find);
    if ((body.text("id") || current.id).toLowerCase() !== current.id)
      throw badRequest(`${title} ID in URL and payload do not match`);
    return show(await writer.update(current, await collection.parse(current.id, body, current)), call);
  });
  const remove = writing(context, async (call) => {
    const current = find(argumentOf(call));
    if (current) await writer.delete(current);
    return true;
  });

  return [
    { path: listPath, methods: { GET: list } },
    { path, methods: { PUT: create, POST: create } },
    { path: `${path}/*`, methods: { GET: readBy(find), PUT: update, POST: update, DELETE: remove } },
    ...(findNamed ? [{ path: `${path}/name/*`, methods: { GET: readBy(findNamed) } }] : []),
  ];
}

/** Refuses a name in place of an id, so that its deletion is not reported as done. @throws API_BAD_REQUEST */
export function asId(text: string): string {
  if (isUuid(text)) return text;
  throw badRequest(`Invalid ID ${JSON.stringify(text.slice(0, 64))}: expected a UUID`);
}
