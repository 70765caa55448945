/** Warns before the ACL token ends with which the agent answers DNS. Pure. */
import type { Problem } from "../../../base/problems/index.ts";
import type { Rights } from "../../../registry/index.ts";
import { nearEnd } from "../../process/status/near-end.ts";

export function ownTokenProblems(spec: Rights["spec"] | undefined, nowMs: number): Problem[] {
  if (spec?.createdAtMs === undefined || spec.expiresAtMs === undefined) return [];
  const leftMs = nearEnd({ createdAtMs: spec.createdAtMs, expiresAtMs: spec.expiresAtMs }, nowMs);
  if (leftMs === undefined) return [];
  return [{ code: "acl-token-expiring", facts: { kind: "agent", accessor: spec.accessor, leftMs } }];
}
