/** Types of routes, the data that their handlers receive, and functions for their responses. */
import { FabricError } from "../../base/errors/index.ts";
import { cleanName, type Rights } from "../../registry/index.ts";
import type { Query } from "./query.ts";
import { type ApiHandler, type ApiRequest, type ApiResponse, jsonText } from "./request.ts";

export interface Call {
  readonly request: ApiRequest;
  readonly query: Query;
  /** Decoded rest of the path after the route's own; "" if there is none. */
  readonly rest: string;
  /** Returns the current rights of the request's token. @throws REGISTRY_TOKEN_UNKNOWN */
  rights(): Rights;
  /** Name of this process's node. */
  readonly node: string;
}

type Answer = ApiResponse | Promise<ApiResponse>;

export type RouteHandler = (call: Call) => Answer;

export interface Route {
  /** Ends with `*` if the rest of the path is an argument, which may contain slashes. */
  readonly path: string;
  readonly methods: Readonly<Partial<Record<string, RouteHandler>>>;
  /** Set if clients come here to get a token, so that an outdated one is no error. Handlers then have no rights. */
  readonly ignoresToken?: true;
  /** Set if the route describes the responding process or serves names, and so must work without the store. */
  readonly isLocal?: true;
  /** Set for the other routes of a server, which depend on its memory (confirmation.ts). */
  readonly confirmation?: Confirmation;
}

export interface Confirmation {
  /** Resolves when memory is current enough for the request; undefined if there is no need to ask the store. */
  before(request: ApiRequest, query: Query): Promise<void> | undefined;
  /** Delays an answer, also a refusal, until no later read at any server can go back behind it. */
  after(request: ApiRequest, query: Query, answer: Answer): Answer;
  /** Finds the rights of a request that did not wait. */
  rights(find: () => Rights | Promise<Rights>): Rights | Promise<Rights>;
}

/** A route whose handler receives each request as it came, whatever its method and its token. */
export interface PassedRoute {
  readonly path: string;
  readonly handle: ApiHandler;
}

/** Indents like Go if `?pretty` is set. */
export function json(
  call: Call,
  value: unknown,
  headers: Readonly<Record<string, string>> = {},
  status = 200,
): ApiResponse {
  const text = call.query.has("pretty") ? `${JSON.stringify(value, undefined, 4)}\n` : JSON.stringify(value);
  return jsonText(text, headers, status);
}

/** Returns the path's argument as the name of a service or node, cleaned as in registrations. @throws as `argument` */
export function nameArgument(call: Call, message: string): string {
  return cleanName(argument(call, message));
}

/** Returns the path's argument. @throws API_BAD_REQUEST with `message` if it is empty */
export function argument(call: Call, message: string): string {
  if (call.rest === "") throw new FabricError("API_BAD_REQUEST", message);
  return call.rest;
}
