/** Types of routes, the data that their handlers receive, and functions for their responses. */
import { FabricError } from "../errors/index.ts";
import { cleanName, type Rights } from "../registry/index.ts";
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

export type RouteHandler = (call: Call) => ApiResponse | Promise<ApiResponse>;

export interface Route {
  /** Ends with `*` if the rest of the path is an argument, which may contain slashes. */
  readonly path: string;
  readonly methods: Readonly<Partial<Record<string, RouteHandler>>>;
  /** Set if clients come here to get a token, so that an outdated one is no error. Handlers then have no rights. */
  readonly ignoresToken?: true;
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
