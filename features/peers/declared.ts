/** The declarations of WireGuard peers. */
import type { ErrorDeclarations } from "../../base/errors/index.ts";
import type { Flags, Listed, Named, ProblemDeclarations } from "../../base/problems/index.ts";
import { askOperator, byKind, ofFault } from "../../base/problems/index.ts";
import { someOf } from "../../base/text/index.ts";

export const declared = {
  keys: { "a peer": ["peers/"] },
  tables: {
    router: { family: "inet", name: "heddle_peers", holds: "a peer" },
  } as const,
  problems: {
    /** Peers cannot connect to this gateway, or cannot reach some containers. */
    "peers-failing": {
      isForDoctor: true,
      forOwner: { summary: (names) => `peer ${names} cannot connect`, fix: askOperator },
      words: byKind({
        all: ofFault("no peer can connect: "),
        some: ofFault(
          ({ names }: Listed<"names">) => `${someOf(names.map((name) => `peer ${name}`))} cannot connect: `,
        ),
        closed: ({ nodes }: Listed<"nodes">) => ({
          summary: `peers cannot reach the containers of ${someOf(nodes)}, whose agent has not published the node's own addresses`,
          fix: "start that agent",
        }),
      }),
    },
    /** A gateway for peers is down, or has left the fabric. */
    "gateway-down": {
      isForDoctor: true,
      forOwner: {
        summary: (names) =>
          `the gateway of peer ${names} is down or gone, so the peer may have no connection`,
        fix: "remove the peer with `heddle peer rm` and add it with another gateway, or ask the operator",
      },
      words: ({ node, hasLeft }: Named<"node"> & Flags<"hasLeft">) =>
        hasLeft
          ? {
              summary: `gateway ${node} has left the fabric, so its peers have no connection`,
              fix: "remove them with `heddle peer rm`, and add them again with another gateway",
            }
          : {
              summary: `the agent of gateway ${node} is down, so its peers may have no connection`,
              fix: "start its host or agent; if it is gone, remove its peers with `heddle peer rm` and add them again",
            },
    },
  } satisfies ProblemDeclarations,
  /** WireGuard peers: machines without an agent. */
  errors: {
    /**
     * The peer belongs to a set, whose servers would undo this change.
     * Fix: Change or remove the peer in the declaration, and run `heddle apply`.
     */
    PEER_DECLARED: { http: 409 },
    /**
     * Another peer has this name, or has this public key at the same gateway.
     * Fix: Choose another name or key, or remove the other peer with `heddle peer rm NAME`.
     */
    PEER_EXISTS: { http: 409 },
    /**
     * The gateway did not answer, or cannot serve the peer. Nothing was changed.
     * Fix: Follow the message, or run `heddle status` on the gateway. `--via` chooses another gateway.
     */
    PEER_GATEWAY_FAILED: { http: 409 },
    /**
     * The definition of a peer is invalid.
     * Fix: Correct the part that the message names. docs/guides/peers.md describes the options.
     */
    PEER_INVALID: { http: 400, exit: 2 },
    /**
     * The gateway has the maximum number of peers (`gatewayPeersMax`), or too many changes are waiting.
     * Fix: Remove expired peers, or choose another gateway with `--via`.
     */
    PEER_LIMIT: { http: 429 },
    /**
     * No peer has that name.
     * Fix: List the peers with `heddle peer ls`.
     */
    PEER_NOT_FOUND: { http: 404, exit: 4 },
    /**
     * A gateway cannot listen on its UDP port for peers.
     * Fix: Stop the program that has the port, or start the agent with another `--peer-port`.
     */
    PEER_PORT_CLOSED: {},
  } satisfies ErrorDeclarations,
};
