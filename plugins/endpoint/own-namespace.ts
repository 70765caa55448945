/**
 * Ensures that a container has its own network namespace. In the host's namespace, an interface with a default
 * route would disconnect the host.
 */
import { statSync } from "node:fs";
import { FabricError } from "../../base/errors/index.ts";
import { type AttachRequest, showEndpoint } from "./endpoint.ts";

/** @throws ENDPOINT_HOST_NETWORK */
export function assertOwnNamespace(request: AttachRequest): void {
  const { form } = request;
  if (form.kind !== "interface" || !isHostNamespace(form.netns)) return;
  throw new FabricError(
    "ENDPOINT_HOST_NETWORK",
    `attach ${showEndpoint(request)}: ${form.netns} is the host's own network namespace; use a separate namespace for the container`,
  );
}

/** Compares device and inode, which are the same for every path to a namespace. */
function isHostNamespace(path: string): boolean {
  const [other, own] = [path, "/proc/self/ns/net"].map((each) => statSync(each, { throwIfNoEntry: false }));
  return other !== undefined && own !== undefined && other.ino === own.ino && other.dev === own.dev;
}
