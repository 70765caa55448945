/** Warns before the ACL token ends with which the agent answers DNS. Pure. */
import type { Problem } from "../../../base/problems/index.ts";
import type { Rights } from "../../../registry/index.ts";
import { nearEnd } from "../../process/status/near-end.ts";

export function ownTokenProblems(spec: Rights["spec"] | undefined, nowMs: number): Problem[] {
  if (spec?.createdAtMs === undefined || spec.expiresAtMs === undefined) return [];
  const end = nearEnd({ createdAtMs: spec.createdAtMs, expiresAtMs: spec.expiresAtMs }, nowMs);
  if (end === undefined) return [];
  return [
    {
      code: "acl-token-expiring",
      summary: `the agent's ACL token ${spec.accessor} ${end}`,
      fix: "write a token from `heddle acl token create` without --ttl to its file, --acl-dns-token-file or --acl-token-file, and run `heddle reload`",
    },
  ];
}
