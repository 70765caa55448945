/**
 * One change of one subject in one revision, as readers of the change log see it. Every change has a path, and
 * readers follow a prefix of paths. Keys and the catalog therefore work alike:
 *
 *   kv/<key>   node/<node>/   check/<node>/<check>   service/<service>/<node>/<instance>
 */
import type { CheckEntry, KvEntry, NodeEntry, ServiceInstance } from "../model.ts";

/**
 * `expire`: the TTL of a key is over and the key is deleted, or a node is no longer alive. In the second case the
 * node, its check `serfHealth` and its instances still exist, but are critical.
 */
export type ChangeAction = "add" | "modify" | "delete" | "expire";

/** For a deleted subject, its last state; an instance then has no checks. */
export type ChangeSubject =
  | { readonly kind: "kv"; readonly entry: KvEntry }
  | { readonly kind: "node"; readonly node: NodeEntry; readonly alive: boolean }
  /** `tenant` is that of the check's node. */
  | { readonly kind: "check"; readonly check: CheckEntry; readonly tenant?: string }
  | { readonly kind: "instance"; readonly instance: ServiceInstance };

export interface Change {
  readonly path: string;
  readonly action: ChangeAction;
  readonly subject: ChangeSubject;
}

/** All changes of one revision that a reader follows, sorted by path. */
export interface ChangeBatch {
  readonly revision: number;
  readonly changes: readonly Change[];
}

/**
 * Paths and prefixes to follow; without an argument, all of the kind. The trailing slash distinguishes `web` from
 * `web2`.
 */
export const changePath = {
  kv: (prefix: string) => `kv/${prefix}`,
  nodes: (node?: string) => (node === undefined ? "node/" : `node/${segment(node)}/`),
  checks: (node?: string) => (node === undefined ? "check/" : `check/${segment(node)}/`),
  services: (name?: string) => (name === undefined ? "service/" : `service/${segment(name)}/`),
  check: (node: string, id: string) => `check/${segment(node)}/${encodeURIComponent(id.toWellFormed())}`,
  instance: (name: string, node: string, id: string) =>
    `service/${segment(name)}/${segment(node)}/${encodeURIComponent(id.toWellFormed())}`,
} as const;

/** Names of nodes and services are case-insensitive. */
function segment(name: string): string {
  return encodeURIComponent(name.toWellFormed().toLowerCase());
}
