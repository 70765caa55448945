/**
 * The rights of a request by its sender. A token that is sent applies. A request without one has more rights if it comes
 * from a node itself, which is root at a local socket or the agent, than if it comes from a TCP port.
 *
 * A header marks such a request, and clients cannot forge it: each TCP listener removes it, except from root's request for the first token, and a server ignores it in
 * requests from a tenant's machine.
 */
import { isFabricError } from "../../base/errors/index.ts";
import { allRights, type RegistryReads, Rights, rightsWithoutAcls } from "../../registry/index.ts";
import type { ApiOptions } from "../api-options.ts";
import { type ApiRequest, changed } from "../http/request.ts";
import { everybody, type RightsSource } from "./access.ts";

const nodeHeader = "x-heddle-from-node";

/** The headers of a request that the agent itself sends to its server. */
export const fromNodeHeaders = { [nodeHeader]: "true" } as const;

export function fromNode(request: ApiRequest): ApiRequest {
  return changed(request, { headers: { ...request.headers, ...fromNodeHeaders } });
}

export function fromPort(request: ApiRequest): ApiRequest {
  if (request.headers[nodeHeader] === undefined) return request;
  return changed(request, { headers: { ...request.headers, [nodeHeader]: undefined } });
}

/** Returns true for a request of root or the agent, unless that is on a tenant's machine. */
export function isFromNode({ headers, node }: ApiRequest, registry?: Pick<RegistryReads, "node">): boolean {
  return (
    headers[nodeHeader] === "true" &&
    (node === undefined || registry?.node(node)?.fabric?.tenant === undefined)
  );
}

/** Root can still find out why no server responds, although its token cannot be checked then. */
const uncheckedRights = new Rights({
  accessor: "unchecked",
  defaultAccess: "deny",
  rules: [
    { resource: "agent", match: "prefix", name: "", access: "read" },
    { resource: "operator", match: "exact", name: "", access: "read" },
  ],
});

/** Returns the rights at a local socket. Its owner needs no token, because it can already read the store or control the node. */
export function rightsAtSocket({ rightsOf, server, awaitsTokens }: ApiOptions): RightsSource {
  const acl = server?.acl;
  const source = acl ? (rightsOf ?? ((secret: string) => acl.rights.of(secret))) : rightsOf;
  if (!source || source === everybody) return everybody;
  const unchecked = (error: unknown) => {
    if (isFabricError(error, "REGISTRY_TOKEN_UNKNOWN") && awaitsTokens?.()) return allRights;
    if (isFabricError(error, "API_NO_SERVER")) return uncheckedRights;
    throw error;
  };
  return (secret) => {
    try {
      const rights = secret === "" ? allRights : source(secret);
      return rights instanceof Promise ? rights.catch(unchecked) : rights;
    } catch (error) {
      return unchecked(error);
    }
  };
}

const withoutAcls = () => rightsWithoutAcls;

/** Returns a function that gives the source of each request's rights. */
export function rightsBySender({
  rightsOf,
  server,
  tenants,
}: ApiOptions): (request: ApiRequest) => RightsSource {
  const acl = server?.acl;
  const source = rightsOf ?? (acl ? (secret: string) => acl.rights.of(secret) : everybody);
  const tenantOfNode = server && ((node: string) => server.registry.node(node)?.fabric?.tenant);
  if (source === everybody)
    return server?.openAccess
      ? (request) => (isFromNode(request, server.registry) ? everybody : withoutAcls)
      : () => everybody;
  const confine = (rights: Rights) => {
    const known = server?.registry.tenancy.tenants ?? tenants?.();
    return known ? rights.among(known, tenantOfNode) : rights;
  };
  const ofClient = mapped(source, confine);
  const ofNode = mapped(source, (rights) => confine(rights.ofNode));
  return (request) =>
    isFromNode(request, server?.registry) ? (secret) => (secret ? ofClient : ofNode)(secret) : ofClient;
}

function mapped(source: RightsSource, change: (rights: Rights) => Rights): RightsSource {
  return (secret) => {
    const rights = source(secret);
    return rights instanceof Promise ? rights.then(change) : change(rights);
  };
}
