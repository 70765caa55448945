/**
 * Checks of the type `session`, as in Consul since 1.21. Such a check of an external node starts to pass when a session of that node
 * with its `SessionName` is created, and becomes critical when the last one ends. A registration sets any status, as for other
 * checks of the catalog. Pure.
 *
 * Always holds: a tenant's session changes only the checks of that tenant's services.
 */
import type { Txn } from "../../store/index.ts";
import { withChangeTime } from "../catalog/change-time.ts";
import { encodeCheck } from "../codec.ts";
import { checkKey } from "../keys.ts";
import type { CheckEntry, CheckRecord, SessionRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";

export function followsSession({ type, externalProbe }: CheckRecord): boolean {
  return type === "session" && externalProbe?.["SessionName"] !== undefined;
}

/** Returns why the check would not follow its session; undefined for a check that does, or has another type. */
export function sessionCheckRefusal(registry: RegistryReads, check: CheckRecord): string | undefined {
  if (check.type !== "session") return undefined;
  const what = `check ${JSON.stringify(check.id)} of the type session`;
  if (!followsSession(check)) return `${what} needs a SessionName in its Definition`;
  if (registry.node(check.node)?.fabric) return `${what} needs a node outside the fabric; use a TTL check`;
  return registry.acl.isRaised ? undefined : `${what} needs \`heddle upgrade finish\``;
}

/** Returns the checks whose status must change because the session has begun or is ending. */
export function checksBehind(registry: RegistryReads, session: SessionRecord): readonly CheckEntry[] {
  if (session.name === "" || registry.node(session.node)?.fabric) return [];
  const concerns = (check: CheckEntry, { name, tenant }: SessionRecord) =>
    check.externalProbe?.["SessionName"] === name &&
    (tenant === undefined || tenant === registry.tenancy.ofName(check.serviceName));
  const isKept = (check: CheckEntry) =>
    registry.sessionsOfNode(session.node).some((other) => !other.ending && concerns(check, other));
  return registry
    .checksOfNode(session.node)
    .filter((check) => followsSession(check) && concerns(check, session))
    .filter((check) =>
      session.ending ? check.status !== "critical" && !isKept(check) : check.status !== "passing",
    );
}

/** Returns the transaction that gives these checks the status of the session, unless they have changed. */
export function statusChange(
  checks: readonly CheckEntry[],
  { ending }: SessionRecord,
  nowMs: number,
): Required<Pick<Txn, "compare" | "success">> {
  const state = ending
    ? ({ status: "critical", output: "Session is invalid" } as const)
    : ({ status: "passing", output: "Session in force" } as const);
  const keyOf = ({ node, id }: CheckEntry) => checkKey(node, id);
  return {
    compare: checks.map((check) => ({ key: keyOf(check), modRevision: check.modifyIndex })),
    success: checks.map((check) => ({
      op: "put",
      key: keyOf(check),
      value: encodeCheck(withChangeTime({ ...check, ...state }, check, nowMs)),
    })),
  };
}
