/**
 * Keeps a node from acting under the name of another one. Certificates and trust records compare names exactly, while
 * the catalog also finds a node in another case and by its id. New certificates therefore have lower-case names only,
 * as agents have always sent them. Older certificates stay valid unless their name leads to another node.
 */
import { FabricError } from "../../base/errors/index.ts";
import { canonicalNodeName, type RegistryReads } from "../../registry/index.ts";

/** @throws CONTROL_TOKEN_REFUSED */
export function assertCanonical(node: string): void {
  const canonical = canonicalNodeName(node);
  if (node === canonical) return;
  throw new FabricError(
    "CONTROL_TOKEN_REFUSED",
    `admit node "${node}": node names must be in lower case; join as "${canonical}"`,
    { details: { node } },
  );
}

/** @throws CONTROL_NODE_NAME_TAKEN if the catalog finds another node of the fabric under this name */
export function assertOwnName(registry: Pick<RegistryReads, "node">, node: string): void {
  const found = registry.node(node);
  if (!found?.fabric || found.name === node) return;
  throw new FabricError(
    "CONTROL_NODE_NAME_TAKEN",
    `serve node "${node}": this name refers to node "${found.name}"`,
    { fix: "choose another name with --node", details: { node, id: found.id } },
  );
}
