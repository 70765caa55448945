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

export function tokenUnusable(node: string, isEphemeral: boolean): FabricError {
  const fix = isEphemeral ? "create another token with `heddle token create --ephemeral`" : undefined;
  return refused(node, "the token is unknown, used up or expired", fix);
}

export function nameKnown(node: string, why: string): FabricError {
  const token = `\`heddle token create --node ${shellWord(node)}\``;
  return refused(node, why, `choose another name with --node, or take this one with a token from ${token}`);
}

/** Names no owner. The name of an ephemeral node becomes free by itself, so the agent then retries. */
export function nameOfOthers(node: string, isEphemeral: boolean): FabricError {
  return new FabricError(
    isEphemeral ? "CONTROL_NODE_NAME_TAKEN" : "CONTROL_TOKEN_REFUSED",
    `admit node "${node}": a node of another owner has this name`,
    {
      fix: `choose another name with --node, or let the operator free it with \`heddle node forget ${shellWord(node)}\``,
      details: { node },
    },
  );
}

export function nameInUse(node: string): FabricError {
  return new FabricError(
    "CONTROL_NODE_NAME_TAKEN",
    `admit node "${node}": a living ephemeral node has this name`,
    {
      fix: "wait until that node counts as down, or choose another name with --node",
      details: { node },
    },
  );
}

export type Dismissal = "revoked" | "replaced";

/** The machine was an ephemeral node, and its token no longer admits it. */
export function dismissed(node: string, dismissal: Dismissal): FabricError {
  const [why, fix] =
    dismissal === "revoked"
      ? ["this machine was revoked", "join it with a new token from `heddle token create --ephemeral`"]
      : [
          "another machine has taken this name",
          "discard this machine, or start its agent with another --node and --join-token",
        ];
  return new FabricError("CONTROL_RETURN_REFUSED", `readmit node "${node}": ${why}`, {
    fix,
    details: { node, dismissal },
  });
}

export function returnRefused(node: string, refusal: ReturnRefusal): FabricError {
  if (refusal === "revoked") return revoked(node);
  const why = "its certificate has expired, and the fabric does not know its key";
  return new FabricError("CONTROL_IDENTITY_REFUSED", `readmit node "${node}": ${why}`, {
    fix: `start its agent with a token from \`heddle token create --node ${shellWord(node)}\``,
    details: { node },
  });
}
