/**
 * Release 0.2.0 resolves next hops in other tables than this one. When a reload changes those tables, BIRD closes the
 * session and both sides delete its routes. A graceful restart (RFC 4724) keeps them, so an upgrade or a rollback
 * kills such a BIRD, and the next agent starts it again.
 */

/** Returns true for a configuration of release 0.2.0 whose sessions a reload by this release would close. */
export function blocksUpgrade(configuration = ""): boolean {
  return configuration.includes("gateway recursive;") && !blocksRollback(configuration);
}

/** Returns true for a configuration of this release whose sessions a reload by release 0.2.0 would close. */
export function blocksRollback(configuration = ""): boolean {
  return configuration.includes("igp table hops");
}
