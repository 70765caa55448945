/**
 * The identity of a connection's peer. Each message that names a node must name the node that sends it; this is checked
 * in one place, before any handler runs, for calls and streams alike. Callers without a certificate use the local
 * socket, which only its owner may open, or plain text, which the operator has allowed.
 */
import { FabricError } from "../../base/errors/index.ts";
import type { PeerIdentity } from "../trust/peer-identity.ts";

export interface Certified {
  readonly identity: PeerIdentity;
  /** Returns the `fingerprintOf` of the peer's certificate. */
  fingerprint(): string;
}

export interface Caller {
  /** `ADDRESS:PORT`, or `unix` for peers on a Unix socket, which have no address. */
  readonly address: string;
  readonly certified: Certified | undefined;
}

/** @throws CONTROL_IDENTITY_REFUSED */
export function assertOwnNode({ certified }: Caller, message: unknown): void {
  if (!certified) return;
  const named = nodeNamed(message);
  if (named === undefined) return;
  const { identity } = certified;
  const self = identity.kind === "node" ? identity.name : "";
  if (named === self) return;
  throw new FabricError(
    "CONTROL_IDENTITY_REFUSED",
    `serve node "${named}": the certificate belongs to node "${self}"`,
    { fix: "start the agent with that node name", details: { node: named, certificate: self } },
  );
}

/** Returns the node named in a message, or in its first part. */
function nodeNamed(message: unknown): string | undefined {
  const { node, kind } = message as {
    readonly node?: unknown;
    readonly kind?: { readonly value?: { readonly node?: unknown } };
  };
  const named = node ?? kind?.value?.node;
  return named === undefined ? undefined : String(named);
}
