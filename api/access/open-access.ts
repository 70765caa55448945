/** Serves a fabric of the previous release as that release did, and tells which clients rely on it. */
import { anonymousSecret } from "../../registry/index.ts";
import { clientAddressHeader } from "../http/origin.ts";
import { type ApiHandler, type ApiRequest, pathOf } from "../http/request.ts";
import { sourceOf } from "../http/request-client.ts";
import { type OpenAccess, type OpenUse, secretOfRequest } from "./access.ts";
import { fromNode } from "./senders.ts";

const catalogPaths =
  /^\/v1\/(?:catalog\/(?!datacenters)|health\/|query|coordinate\/n|agent\/(?:members|service|checks|health)|heddle\/(?:watch\/(?!kv)|discover|checks))/;

export function withOpenAccess(
  handle: ApiHandler,
  access: OpenAccess,
  hasAcls: boolean,
  isTenantsMachine: (node: string) => boolean = () => false,
): ApiHandler {
  const note = (use: OpenUse, request: ApiRequest) => {
    // The previous release does not mark root's requests. They have no address.
    const address = request.node === undefined ? request.remote : request.headers[clientAddressHeader];
    if (address) access.note(use, sourceOf(request));
    // Root has no rights of its own there.
    else if (request.node && isTenantsMachine(request.node)) access.note(use, `root on node ${request.node}`);
  };
  const reading: ApiHandler = (request) => {
    const isAnonymous = ["", anonymousSecret].includes(secretOfRequest(request));
    if (isAnonymous && request.method === "GET" && catalogPaths.test(pathOf(request.target)))
      note("reads", request);
    return handle(request);
  };
  // A refused request has had no effect, and its upload is still unread.
  const changing: ApiHandler = async (request) => {
    const response = await handle(request);
    if (response.status !== 403) return response;
    const asRoot = await handle(fromNode(request));
    if (asRoot.status !== 403) note("changes", request);
    return asRoot;
  };
  const open = hasAcls ? reading : changing;
  return (request) => (access.isOpen ? open : handle)(request);
}
