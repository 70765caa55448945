/** The findings of the checks of `heddle doctor`, which an agent repeats for its row `host`. */
import type { ProblemDeclarations } from "../declaration.ts";

export const hostProblems = {
  /** The program `nft` is missing or too old. */
  "host-nft": {},
  /** The kernel lacks a module. */
  "host-kernel": {},
  /** The disk of the data directory is nearly full. */
  "host-disk": { explainedBy: ["etcd-disk-unusable"] },
  /** A process of Heddle uses nearly all of its file descriptors. */
  "host-open-files": {},
  /** The host's clock was wrong when the node got its certificate. */
  "host-clock": {},
  /** An `ip rule` of another program diverts packets for containers. */
  "host-routing-rule": { effect: "containers may lose packets" },
  /** An IPsec policy takes packets of containers. */
  "host-ipsec": { effect: "containers may lose packets" },
  /** A range of Heddle overlaps addresses that the host uses. */
  "host-address-range": {},
  /** A firewall drops or untracks packets that Heddle needs, or admits them ahead of a list of blocked addresses. */
  "host-firewall": { effect: "the host's firewall may drop packets of containers" },
  /** A rule of another program takes the containers' DNS queries. */
  "host-dns-redirect": { effect: "containers may not resolve the names of the fabric" },
  /** A rule of another program changes the source of traffic between containers. */
  "host-masquerade": { effect: "traffic between containers may arrive with another source address" },
  /** Another program has a port on which Heddle listens. */
  "host-ports": {},
  /** systemd-resolved has no name server but the host itself. */
  "host-resolver": { effect: "containers may not resolve names outside of the fabric" },
  /** Heddle precedes a private name server in Docker's list, and does not forward to it. */
  "host-engine-dns": {},
  /** Container runtimes use the network list of another CNI plugin. */
  "host-cni": {},
  /** The host loses probes of containers, and the cause is unknown. */
  "host-container-probes": {
    explainedBy: [
      "host-firewall",
      "host-routing-rule",
      "host-ipsec",
      "host-dns-redirect",
      "conntrack-full",
      "address-taken",
    ],
    effect: "containers may lose packets",
  },
} satisfies ProblemDeclarations;
