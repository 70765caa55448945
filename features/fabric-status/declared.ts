/** The declarations of the status of the fabric. */
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  problems: {
    /** A server could not read its store for the status, and knows no reason yet. */
    "store-unread": {},
    /** The operator's own etcd or Consul has lost its quorum. */
    "store-no-quorum": {},
    /** A member of the operator's own etcd or Consul does not respond, has no leader, or was removed. */
    "store-member-lost": {},
    /** The operator's own etcd or Consul has only two members. */
    "store-pair": {},
    /** Two running servers do not reach each other's member of that etcd. */
    "servers-apart": {},
    /** A server runs, but nodes cannot connect to it. */
    "server-unreachable": {},
    /** A node reaches only one of several running servers, so it depends on that one. */
    "node-one-server": {},
    /** The certificate of the fabric's authority, of a link or of a node ends soon. */
    "certificate-expiring": {},
    /** A health check is critical, or has a warning. */
    "check-failing": { forOwner: {} },
    /** Clients ask for a service or a container that is gone. */
    "name-lost": { forOwner: {} },
    /** Instances define a router, a service or a middleware of Traefik differently. */
    "router-conflict": { forOwner: {} },
    /** A service has instances in networks that cannot reach each other. */
    "service-split": { forOwner: {} },
    /** The token may not read the services or nodes that have a problem. */
    hidden: { forOwner: {} },
  } satisfies ProblemDeclarations,
};
