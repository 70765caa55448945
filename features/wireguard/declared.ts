/** The declarations of WireGuard. */
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  keys: { "a machine, with its join token, certificate and report": ["wireguard-keys/"] },
  problems: {
    /** Packets of containers pass without encryption between public addresses, or in a fabric with a tenant's machine. */
    "path-unencrypted": {},
    /** The WireGuard device does not work. */
    "wireguard-failing": { effect: "containers cannot use encrypted paths to other nodes" },
    /** The node has `--relay`, but the servers do not allow it. */
    "relay-refused": {},
  } satisfies ProblemDeclarations,
};
