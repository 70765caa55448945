/** The catalog, keys, sessions, prepared queries and ACLs. */
export const registryCodes = {
  /**
   * No role, auth method or binding rule has that ID or name.
   * Fix: List them with GET `/v1/acl/roles`, `auth-methods` or `binding-rules`.
   */
  REGISTRY_ACL_NOT_FOUND: { http: 404 },
  /**
   * The check is not registered on that node.
   * Fix: List the IDs with GET `/v1/agent/checks`.
   */
  REGISTRY_CHECK_NOT_FOUND: { http: 404 },
  /**
   * The registry closed during a request, because the server is stopping.
   * Fix: Use another server.
   */
  REGISTRY_CLOSED: {},
  /**
   * The server does not keep the requested changes or key version. They are too old, or the revision belongs to
   * another store.
   * Fix: Follow changes again without a revision, which starts with the current state. For a key, read a newer
   * version.
   */
  REGISTRY_COMPACTED: { http: 410 },
  /**
   * Other writers changed the same record too often. Nothing was written.
   * Fix: Try again.
   */
  REGISTRY_CONTENDED: { http: 503 },
  /**
   * A registration or an ACL object is not valid. The message contains the field and its allowed values.
   * Fix: Correct it and send it again.
   */
  REGISTRY_INVALID: { http: 400 },
  /**
   * A key of the key/value store is empty, longer than 2000 bytes of UTF-8, or not valid Unicode.
   * Fix: Use another key.
   */
  REGISTRY_KEY_INVALID: { http: 400 },
  /**
   * The key does not exist, or did not exist at the requested revision.
   * Fix: Check its history.
   */
  REGISTRY_KEY_NOT_FOUND: { http: 404 },
  /**
   * A table or a queue of the registry is full, such as waiting readers, pending writes, or the registrations of
   * one agent. The details contain the limit and its value.
   * Fix: Try again later, delete unused entries, or raise the key of `limits:` that the message names.
   */
  REGISTRY_LIMIT: { http: 429 },
  /**
   * The catalog does not contain the node.
   * Fix: Register the node before its services and checks.
   */
  REGISTRY_NODE_NOT_FOUND: { http: 404 },
  /**
   * A service gets no public address: there is no range of its family, the range is exhausted, or the wished address is
   * not free.
   * Fix: Add a range to `--public-range` of the servers, or wish another address.
   */
  REGISTRY_PUBLIC_ADDRESS: {},
  /**
   * The token of the request does not allow this operation. A request without a token uses the anonymous token.
   * The message names the missing right. `bootstrap` also returns this error when it was already used.
   * Fix: Give the token a policy with that right, or send another token (docs/guides/acl.md).
   */
  REGISTRY_PERMISSION_DENIED: { http: 403 },
  /**
   * No ACL policy has that ID or name.
   * Fix: List the policies with GET `/v1/acl/policies`.
   */
  REGISTRY_POLICY_NOT_FOUND: { http: 404 },
  /**
   * No prepared query has that ID.
   * Fix: List the queries with GET `/v1/query`.
   */
  REGISTRY_QUERY_NOT_FOUND: { http: 404 },
  /**
   * The service is not registered on that node.
   * Fix: List the IDs with GET `/v1/agent/services`.
   */
  REGISTRY_SERVICE_NOT_FOUND: { http: 404 },
  /**
   * The session cannot be created, or it cannot lock the key. The message names the cause in Consul's wording.
   * Fix: The fix depends on the cause:
   *
   * - The TTL is not between 10 s and 24 h: use another TTL.
   * - The node or one of the checks is missing or critical: correct that first.
   * - The session does not exist or has ended: create a new one.
   */
  REGISTRY_SESSION_INVALID: {},
  /**
   * The session does not exist or has ended, so it cannot be renewed.
   * Fix: Create a new session, and lock again with it.
   */
  REGISTRY_SESSION_NOT_FOUND: { http: 404 },
  /**
   * A key or policy that was named for a restore is locked by a session or declared by a set, or the network of the
   * policy does not exist. Or a snapshot would put a service at an address of another tenant, or has a set or a policy
   * that is too large until `heddle upgrade finish`. Nothing was changed.
   * Fix: Remove the cause that the message names, then repeat the restore.
   */
  REGISTRY_SNAPSHOT_BLOCKED: { http: 409 },
  /**
   * The snapshot contains a record that cannot be read or does not belong in a snapshot: another release wrote it,
   * or it was edited. Or a complete backup was sent to `/v1/snapshot`, which takes only snapshots of user data. Nothing
   * was changed.
   * Fix: Use another snapshot. For a complete backup, run `heddle snapshot restore FILE` with `--key`, `--prefix`,
   * `--policy` or `--user-data`, or with `--store` to replace a lost store.
   */
  REGISTRY_SNAPSHOT_INVALID: { http: 400 },
  /**
   * The backup lacks a key, prefix or policy that was chosen for a restore. Nothing was changed.
   * Fix: Use a backup from before the entry was deleted. `heddle snapshot inspect FILE --list` lists the keys and
   * policies of a backup.
   */
  REGISTRY_SNAPSHOT_NO_MATCH: { http: 404, exit: 4 },
  /**
   * The writer uses an earlier node lease. Another agent joined later with the same name, or this agent was
   * disconnected too long.
   * Fix: Join again, and stop the other agent if it should not run.
   */
  REGISTRY_STALE_EPOCH: { http: 409 },
  /**
   * No token has this secret or accessor ID. The token has expired or was deleted, or it belongs to another store.
   * Fix: List the tokens with GET `/v1/acl/tokens`.
   */
  REGISTRY_TOKEN_UNKNOWN: { http: 403 },
  /**
   * The transaction has more than 128 operations, or the request would delete or read more than 250,000 keys in one step, or read more than
   * 64 MiB recursively beside a write. Nothing was written.
   * Fix: Split it. Delete a large folder in several requests, with longer prefixes, and read it with `?recurse`.
   */
  REGISTRY_TXN_TOO_LARGE: { http: 413 },
  /**
   * A value of the key/value store exceeds 512 KiB, or the payload of an event exceeds 8 KiB.
   * Fix: Split it, or store a reference.
   */
  REGISTRY_VALUE_TOO_LARGE: { http: 413 },
} as const;
