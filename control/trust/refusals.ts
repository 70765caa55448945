/** Errors for nodes that are refused, each with the action to take. */
import { FabricError } from "../../base/errors/index.ts";
import { shellWord } from "../../base/text/index.ts";
import type { ReturnRefusal } from "./issued.ts";

export function revoked(node: string): FabricError {
  return new FabricError("CONTROL_IDENTITY_REFUSED", `serve node "${node}": its certificate is revoked`, {
    fix: `admit it again with a token from \`heddle token create --node ${shellWord(node)}\``,
    details: { node },
  });
}

/** Uses the same text for every secret reason, so that an attacker learns nothing. */
export function refused(
  node: string,
  why: string,
  fix = "create another token with `heddle token create`",
): FabricError {
  return new FabricError("CONTROL_TOKEN_REFUSED", `admit node "${node}": ${why}`, { fix, details: { node } });
}

export function returnRefused(node: string, refusal: ReturnRefusal, withinMs: number): FabricError {
  if (refusal === "revoked") return revoked(node);
  const days = Math.round(withinMs / (24 * 3600_000));
  const why =
    refusal === "too late"
      ? `its certificate expired more than ${days} days ago`
      : "its certificate has expired, and the fabric does not know its key";
  return new FabricError("CONTROL_IDENTITY_REFUSED", `readmit node "${node}": ${why}`, {
    fix: `start its agent with a token from \`heddle token create --node ${shellWord(node)}\``,
    details: { node },
  });
}
