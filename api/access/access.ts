/**
 * Identifies the client and its rights. Route handlers do not receive the registry itself, but a view that contains
 * only what the request's token may read and write. No handler can therefore forget the check.
 *
 * Rights are looked up again for each response to a waiting request, so that a revoked token ends the wait.
 */
import {
  type AclReads,
  type AclWriter,
  allRights,
  type Rights,
  type TokenRights,
} from "../../registry/index.ts";
import { Query } from "../http/query.ts";
import { type ApiRequest, changed } from "../http/request.ts";

/** Present on servers with ACLs enabled; senders.ts has the rights without it. */
export interface ServerAcl {
  readonly rights: TokenRights;
  readonly reads: AclReads;
  readonly writer: AclWriter;
  readonly defaultPolicy: "allow" | "deny";
}

/** A client without a token `reads` the catalog under ACLs, or `changes` the fabric without them. */
export type OpenUse = "reads" | "changes";

/** Present on a server that gives only root all rights while ACLs are off. */
export interface OpenAccess {
  /** True until the upgrade is finished. */
  readonly isOpen: boolean;
  note(use: OpenUse, client: string): void;
}

/** Returns the rights for a secret; "" stands for a request without one. @throws REGISTRY_TOKEN_UNKNOWN */
export type RightsSource = (secret: string) => Rights | Promise<Rights>;

export const everybody = () => allRights;

/**
 * Returns a function for the current rights of a request that started with `first`. An agent may have to ask its server
 * again while the request waits; the last known rights apply until it has the answer.
 */
export function currentRights(source: RightsSource, secret: string, first: Rights): () => Rights {
  let known = first;
  return () => {
    const now = source(secret);
    // A handler that waits asks again before it responds, and gets the refusal then.
    if (now instanceof Promise) now.catch(() => undefined);
    else known = now;
    return known;
  };
}

/** Moves `?token=` to its header, so that no log line or error that quotes the target can contain the secret. */
export function withSecretInHeader(request: ApiRequest): ApiRequest {
  const mark = request.target.indexOf("?");
  if (mark < 0) return request;
  const text = request.target.slice(mark + 1);
  // The name of the parameter may be percent-encoded.
  if (!/token|%/.test(text)) return request;
  const query = new Query(text);
  if (!query.has("token")) return request;
  const others = text.split("&").filter((part) => !new Query(part).has("token"));
  const path = request.target.slice(0, mark);
  return changed(request, {
    target: others.length === 0 ? path : `${path}?${others.join("&")}`,
    headers: { ...request.headers, "x-consul-token": secretOf(request, query) },
  });
}

/** For a request that is not parsed yet. */
export function secretOfRequest(request: Pick<ApiRequest, "headers" | "target">): string {
  const mark = request.target.indexOf("?");
  return secretOf(request, mark < 0 ? Query.none : new Query(request.target.slice(mark + 1)));
}

/** Reads the secret in Consul's order: `?token=`, `X-Consul-Token`, `Authorization: Bearer`; "" if there is none. */
export function secretOf({ headers }: Pick<ApiRequest, "headers">, query: Query): string {
  const inQuery = query.text === "" ? "" : query.get("token");
  if (inQuery !== "") return inQuery;
  const header = headers["x-consul-token"];
  if (typeof header === "string" && header !== "") return header;
  const { authorization } = headers;
  return (typeof authorization === "string" && /^bearer +(\S+)$/i.exec(authorization)?.[1]) || "";
}
