/** The declarations of WireGuard. */

import type { Fault } from "../../base/errors/index.ts";
import type { Flags, Listed, Maybe, Named, ProblemDeclarations } from "../../base/problems/index.ts";
import { byKind, ofFault } from "../../base/problems/index.ts";
import { someOf } from "../../base/text/index.ts";

type PlainPaths = Listed<"nodes" | "networks"> & Maybe<"ports"> & { readonly ownFault: Fault | undefined };

const readable = (nodes: readonly string[]) =>
  `the traffic of containers with ${someOf(nodes)} is readable between public addresses`;

export const declared = {
  keys: { "a machine, with its join token, certificate and report": ["wireguard-keys/"] },
  problems: {
    /** Packets of containers pass without encryption between public addresses, or in a fabric with a tenant's machine. */
    "path-unencrypted": byKind({
      backend: ({ nodes, networks }: PlainPaths) => ({
        summary: `${readable(nodes)}, because the backend of network ${someOf(networks)} cannot use WireGuard`,
        fix: "move its containers to a network with the backend auto, and remove it",
      }),
      guard: ({ nodes, ownFault }: PlainPaths) => ({
        summary: `a tenant's machine could forge the packets of ${someOf(nodes)}: ${ownFault?.summary ?? "WireGuard has not connected the nodes"}`,
        fix:
          ownFault?.fix ??
          `apply the fixes of \`heddle doctor\` here and on ${nodes[0]}, or forget that node if it is gone`,
      }),
      handshake: ({ nodes, ports, ownFault }: PlainPaths) =>
        ownFault
          ? ofFault(`${readable(nodes)}: `)(ownFault)
          : {
              summary: `${readable(nodes)}, because WireGuard has not connected the nodes`,
              fix: `open ${ports}, or follow the row \`encryption\` on ${nodes[0]} if that names another cause`,
            },
      setting: () => ({
        // It names no node, so that the status of the fabric merges the reports of all nodes.
        summary: "encryption is not set, so the traffic of containers is readable between public addresses",
        fix: "run `heddle encryption on`, or accept this with `heddle encryption off`",
      }),
    }),
    /** The WireGuard device does not work. */
    "wireguard-failing": { effect: "containers cannot use encrypted paths to other nodes", words: ofFault() },
    /** The node has `--relay`, but the servers do not allow it. */
    "relay-refused": ({ node, isEphemeral }: Named<"node"> & Flags<"isEphemeral">) => ({
      summary: "the servers do not allow this node to be a relay",
      fix: isEphemeral
        ? "start without --relay, because the node is ephemeral"
        : `add ${node} to \`heddle node relays --only\` on a server's host, or start without --relay`,
    }),
  } satisfies ProblemDeclarations,
};
