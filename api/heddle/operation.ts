/**
 * An operation of Heddle's own API, with schemas for its request and its responses. The same schemas validate
 * requests and generate the document (openapi.ts), so that the two always agree. Unknown parameters are rejected,
 * because ignoring one would return a wrong answer.
 */
import * as z from "zod";
import { FabricError, messageOf } from "../../base/errors/index.ts";
import { checkBounded } from "../../base/files/index.ts";
import { readAtMost } from "../../base/text/index.ts";
import { withReadableSentences } from "../access/hidden-services.ts";
import { TenantTurns } from "../access/tenant-turns.ts";
import type { ApiResponse, ByteStream } from "../http/request.ts";
import type { Call, Route, RouteHandler } from "../http/route.ts";

export interface Answer {
  readonly description: string;
  /** Schema of a JSON body. */
  readonly schema?: z.ZodType;
  /** Media type of any other body. Without `schema` and `mediaType` there is no body. */
  readonly mediaType?: string;
  /** Schema of the data of each event in a stream, without `revision`. */
  readonly events?: z.ZodType;
}

export type Method = "GET" | "PUT" | "POST" | "DELETE";

export interface Operation {
  /** Name of the operation in generated clients. */
  readonly id: string;
  readonly method: Method;
  /** `{name}` is allowed only at the end and matches the rest of the path, including slashes. */
  readonly path: string;
  readonly summary: string;
  readonly needs: Needs;
  /** As in `Route`. */
  readonly isLocal?: true;
  /** Describes the argument in the path; "" is rejected unless `mayBeEmpty` is set. */
  readonly argument?: { readonly description: string; readonly mayBeEmpty?: true };
  readonly query: z.ZodObject;
  /** Schema of a JSON body, or `bytes`. */
  readonly body?: z.ZodType | "bytes";
  /** Successful responses by status; all errors share one schema. */
  readonly answers: Readonly<Record<number, Answer>>;
  readonly handle: RouteHandler;
}

/**
 * Rights that the token needs: none (`open`); those that the guarded registry checks for each entry (`guarded`); or a
 * right over the fabric or over the responding process. `tenant:…` is that right over the fabric, or the token of a
 * tenant, for which the handler must then leave out everything that is not the tenant's, also in sentences. A rule `operator`
 * of such a token limits it.
 */
export type Needs = "open" | "guarded" | `${"operator" | "tenant" | "agent"}:${"read" | "write"}`;

interface Spec<Query extends z.ZodObject, Body extends z.ZodType | "bytes">
  extends Omit<Operation, "query" | "body" | "handle"> {
  readonly query?: Query;
  readonly body?: Body;
  /** For a route that `takesLongBody` names: the size of a JSON body, which is read only after the token's rights are checked. */
  readonly longBodyBytesMax?: number;
  /** The request lasts, so a tenant's requests do not take turns. The handler must share its own limit. */
  readonly isLasting?: true;
  readonly handle: (
    call: Call,
    input: {
      readonly query: z.output<Query>;
      readonly body: Body extends z.ZodType ? z.output<Body> : undefined;
    },
  ) => ApiResponse | Promise<ApiResponse>;
}

const nothing = z.strictObject({});

export function operation<
  Query extends z.ZodObject = typeof nothing,
  Body extends z.ZodType | "bytes" = "bytes",
>(spec: Spec<Query, Body>): Operation {
  const { query = nothing, body, handle, isLasting, longBodyBytesMax, ...rest } = spec;
  let turns: TenantTurns | undefined;
  const run = async (call: Call): Promise<ApiResponse> => {
    assertNeeds(call, spec.needs);
    if (spec.argument && !spec.argument.mayBeEmpty && call.rest === "")
      throw refused(call, `name ${spec.path.replace(/^.*\{(\w+)\}$/, "$1")} in the path`);
    const parameters = parse(call, query, readQuery(call, query));
    const handlerFor = (bytes: Uint8Array) => {
      const content = body instanceof z.ZodType ? parse(call, body, readJson(call, bytes)) : undefined;
      return () => handle(call, { query: parameters, body: content } as Parameters<typeof handle>[1]);
    };
    const { upload } = call.request;
    const answer =
      upload && longBodyBytesMax
        ? () => withLongBody(call, upload, longBodyBytesMax, (bytes) => handlerFor(bytes)())
        : handlerFor(call.request.body);
    if (spec.needs === "open" || spec.needs === "guarded") return answer();
    // Read first, so that a token which expires meanwhile does not hide the result of a write.
    const rights = call.rights();
    const handled = async () => withReadableSentences(await answer(), rights);
    if (rights.tenant === undefined || isLasting) return handled();
    turns ??= new TenantTurns();
    return turns.run(rights.tenant, async () => {
      // The token may have been revoked during the wait.
      assertNeeds(call, spec.needs);
      return handled();
    });
  };
  return { ...rest, query, ...(body !== undefined && { body }), handle: run };
}

/** @throws REGISTRY_PERMISSION_DENIED */
function assertNeeds(call: Call, needs: Needs): void {
  switch (needs) {
    case "open":
    case "guarded":
      return;
    case "operator:read":
      call.rights().assert("operator", "", "read");
      return;
    case "operator:write":
      call.rights().assert("operator", "", "write");
      return;
    case "tenant:read":
    case "tenant:write":
      call.rights().assertOwn("operator", "", needs === "tenant:read" ? "read" : "write");
      return;
    case "agent:read":
      call.rights().assert("agent", call.node, "read");
      return;
    case "agent:write":
      call.rights().assert("agent", call.node, "write");
      return;
    default:
      needs satisfies never;
  }
}

/** Groups the operations of one path into one route. */
export function operationRoutes(operations: readonly Operation[]): readonly Route[] {
  const byPath = Map.groupBy(operations, ({ path }) => path);
  return [...byPath].map(([path, ofPath]) => {
    const methods: Partial<Record<string, RouteHandler>> = {};
    for (const { method, handle } of ofPath) methods[method] = handle;
    return { path: path.replace(/\{\w+\}$/, "*"), methods, ...(ofPath[0]?.isLocal && { isLocal: true }) };
  });
}

/** Parameters of every operation: output format and token. */
const everywhere = ["pretty", "token"];

function readQuery(call: Call, schema: z.ZodObject): Record<string, string | readonly string[]> {
  const found: Record<string, string | readonly string[]> = {};
  for (const name of call.query.names()) {
    if (everywhere.includes(name) && !(name in schema.shape)) continue;
    const field = schema.shape[name];
    found[name] = field && isList(field) ? call.query.all(name) : call.query.get(name);
  }
  return found;
}

/** Whether the parameter can be repeated, including optional ones. */
function isList(field: z.core.$ZodType): boolean {
  if (field instanceof z.ZodArray) return true;
  return field instanceof z.ZodOptional || field instanceof z.ZodExactOptional
    ? isList(field.unwrap())
    : false;
}

const mistakesCharsMax = 2000;

function parse<T extends z.ZodType>(call: Call, schema: T, value: unknown): z.output<T> {
  const { data, issues } = checkBounded(schema, value);
  if (!issues) return data as z.output<T>;
  // One mistake can list thousands of unknown fields.
  const mistakes = issues
    .map(({ path, message }) => (path.length > 0 ? `${pathText(path)}: ${message}` : message))
    .join("; ");
  throw refused(
    call,
    mistakes.length > mistakesCharsMax ? `${mistakes.slice(0, mistakesCharsMax)}…` : mistakes,
  );
}

/** Requests with a body above `bodyBytesMax` that a process handles at a time. */
export const longBodiesMax = 8;
let longBodies = 0;

/** @throws API_LIMIT, API_BAD_REQUEST */
async function withLongBody(
  call: Call,
  upload: ByteStream,
  bytesMax: number,
  use: (bytes: Uint8Array) => ApiResponse | Promise<ApiResponse>,
): Promise<ApiResponse> {
  if (longBodies >= longBodiesMax)
    throw new FabricError(
      "API_LIMIT",
      `read the request: ${longBodiesMax} long requests are in progress; retry`,
    );
  longBodies++;
  try {
    const bytes = await readAtMost(upload, bytesMax);
    if (!bytes) throw refused(call, `the body has more than ${bytesMax} bytes; send less in one request`);
    return await use(bytes);
  } finally {
    longBodies--;
  }
}

function readJson(call: Call, bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes));
  } catch (error) {
    throw refused(call, messageOf(error));
  }
}

function refused({ request }: Call, why: string): FabricError {
  return new FabricError("API_BAD_REQUEST", `${request.method} ${request.target.slice(0, 200)}: ${why}`);
}

/** Returns for example `pools[0].cidr`. zod's own function is in a namespace that would bundle all its locales. */
function pathText(path: readonly PropertyKey[]): string {
  return path
    .map((key, at) => (typeof key === "number" ? `[${key}]` : `${at > 0 ? "." : ""}${String(key)}`))
    .join("");
}
