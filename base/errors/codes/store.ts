/** The embedded store, etcd and Consul. */
export const storeCodes = {
  /**
   * A write was sent to etcd, Consul or the disk, and no response confirmed it. A member failed or was
   * disconnected, or the request timed out. Heddle does not send such a write again, because it may have
   * succeeded.
   * Fix: Read the current value, then decide. Agents repeat their registrations and node leases by themselves.
   */
  STORE_AMBIGUOUS: {},
  /**
   * The store closed before or during the call, because the program is stopping. Confirmed writes are safe.
   * Fix: Use another server, or retry after the restart.
   */
  STORE_CLOSED: {},
  /**
   * The history that a watch needs is gone. The watch started too far back, its reader was too slow, or the
   * embedded store was reopened (it keeps history only in memory).
   * Fix: Read the range again and watch from the revision of the response + 1. Heddle does this by itself.
   */
  STORE_COMPACTED: {},
  /**
   * The store's file, or the keys below `--store-prefix`, are damaged or belong to another program. Or the members
   * in `--store` belong to different etcd clusters. Nothing was changed.
   * Fix: For a file: stop every process that uses it, and copy the file and the `-wal` file beside it. Then
   * restore a backup, or start with an empty path. For etcd or Consul: check `--store`, restore the keys, or use
   * another `--store-prefix`.
   */
  STORE_CORRUPT: {},
  /**
   * etcd or Consul refuses the user, the token or the certificate, or the user may not read and write the prefix.
   * Fix: Check `--store-user`, `--store-secret`, `--store-cert` and `--store-key`, and the permissions in the
   * engine.
   */
  STORE_DENIED: {},
  /**
   * One server at a time reclaims blocks and ends sessions, under a lock. This server was frozen or disconnected,
   * lost the lock, and then tried to write. Nothing was written.
   * Fix: None is needed: another server does the work.
   */
  STORE_FENCED: {},
  /**
   * A key is empty or contains half of a surrogate pair, which UTF-8 cannot encode.
   * Fix: Use another key.
   */
  STORE_INVALID_KEY: {},
  /**
   * `--store-prefix`, which names the place of a fabric's keys in etcd or Consul, is not valid.
   * Fix: Use a prefix such as `heddle/`. It must end with `/`, must not start with `/`, and must not contain a
   * space.
   */
  STORE_INVALID_PREFIX: {},
  /**
   * The lease has ended or never existed, so it cannot be renewed or used for a write.
   * Fix: Request a new lease and write again.
   */
  STORE_LEASE_NOT_FOUND: {},
  /**
   * A key, a value, a transaction, the number of leases or watches, or the whole store exceeds its limit. Nothing
   * was written. `details.limit` names the limit (docs/reference/limits.md).
   * Fix: Send less, or delete unused data.
   */
  STORE_LIMIT: { http: 413 },
  /**
   * Another process uses the store's file. Only one process can use it at a time.
   * Fix: Stop the other process (`fuser PATH` names it), or use another path.
   */
  STORE_LOCKED: {},
  /**
   * The embedded store has moved to etcd, and its file now only names that etcd. That etcd does not respond, or does
   * not have the store. Nothing was changed.
   * Fix: Start etcd on its data. If that data is lost, remove the file and restore a complete backup to its path.
   */
  STORE_MOVED: {},
  /**
   * Only an SQLite store can move, and only to an etcd that has no other data under the prefix. The store stays where
   * it is.
   * Fix: Use an empty etcd. A store in etcd or Consul needs no move: start further servers with the same `--store`.
   */
  STORE_MOVE_REFUSED: {},
  /**
   * A node has met a server whose store is outdated, because the quorum was recovered without that server, or because its store is a copy from before the move to etcd. The node
   * tries the other servers.
   * Fix: Stop the outdated server, and join it again with a new token.
   */
  STORE_REPLACED: {},
  /**
   * A newer release of Heddle wrote the store. Nothing was changed.
   * Fix: Install that release or a later one.
   */
  STORE_SCHEMA_NEWER: {},
  /**
   * The store cannot read or write now.
   * Fix: Check the disk, its permissions and its free space, or the members of etcd or Consul.
   *
   * - The disk was full: the transaction was undone, and the next one may succeed.
   * - Another write failed, for example an fsync: the outcome is unknown. The store refuses writes until it is
   *   restarted, and continues to answer reads.
   * - etcd or Consul was restored from a backup: the servers restart within seconds and collect the address plan.
   *   Run `heddle recover status`, then `heddle recover finish`.
   */
  STORE_UNAVAILABLE: {},
  /**
   * `--store` does not name a valid engine.
   * Fix: Use `memory`, `sqlite:PATH`, `etcd:URL[,URL]` or `consul:URL[,URL]`. All URLs need the same scheme,
   * `http` or `https`.
   */
  STORE_UNKNOWN_ENGINE: { exit: 2 },
} as const;
