/**
 * Decides whether a join token admits a node under the name that it asks for. Pure.
 *
 * Always holds: an ephemeral token never gets the name of an ordinary node, a server, a relay or a live node. A machine gets the
 * name of an ephemeral node only after that node was removed, so it inherits nothing. A name keeps its owner, a tenant or the
 * operator, until its node is forgotten.
 */
import { canonicalNodeName, type NodeRecord, type RelayList } from "../../registry/index.ts";
import type { EphemeralRecord } from "./ephemeral-nodes.ts";
import { checkReturn, type IssuedRecord } from "./issued.ts";
import { isSecret } from "./join-token.ts";
import { isUsable, type TokenRecord } from "./join-tokens.ts";
import type { TrustLimits } from "./limits.ts";
import { dismissed, nameInUse, nameKnown, nameOfOthers, refused, tokenUnusable } from "./refusals.ts";

export interface Join {
  readonly tokenId: string;
  readonly secret: string;
  readonly node: string;
  readonly request: string;
  readonly isEphemeral?: boolean;
  /** The last certificate of a machine that has joined with this ephemeral token before, as the machine states it. */
  readonly earlier?: { readonly generation: number; readonly untilMs: number } | undefined;
  /** Whether the catalog finds an ordinary node under this name, which may be its id or differ in case. */
  readonly isInCatalog?: boolean;
  /** A server has this name. An ordinary node may share it, as the agent on that server's machine does. */
  readonly isServer?: boolean;
}

/** The store's records of the token and the name, at one revision. */
export interface JoinRecords {
  readonly token: TokenRecord | undefined;
  readonly known: NodeRecord | undefined;
  readonly generation: number;
  readonly issued: IssuedRecord | undefined;
  readonly mark: EphemeralRecord | undefined;
  readonly relays: RelayList;
  readonly isLive: boolean;
  /** True if an operator has revoked the machine of `Join.earlier`. */
  readonly isRevoked: boolean;
}

/**
 * `repeated`: the token has admitted this key before, so no use is counted. `itself`: a member shows another token.
 * `vacate`: the ephemeral node of this name must be removed first.
 */
export type Admission = "repeated" | "itself" | "admitted" | "vacate";

/** Returns the tenant of the node that has the name. A token without a tenant admits that node again as the tenant's. */
export function ownerOfName({ issued, known }: JoinRecords): string | undefined {
  return issued ? issued.tenant : known?.fabric?.tenant;
}

/**
 * @param key fingerprint of the key in the request
 * @throws CONTROL_TOKEN_REFUSED, CONTROL_NODE_NAME_TAKEN, CONTROL_RETURN_REFUSED
 */
export function admit(
  join: Join,
  key: string,
  records: JoinRecords,
  { nowMs, limits }: { readonly nowMs: number; readonly limits: TrustLimits },
): Admission {
  const { node, tokenId, secret, earlier, isEphemeral = false, isInCatalog = false } = join;
  const { token, known, generation, issued, mark, relays } = records;
  if (token && !isSecret(secret, token.hash, token.tenant)) throw tokenUnusable(node, isEphemeral);
  // The key of the last certificate proves the node's identity, even if that certificate has spent the token's last use.
  const isItself = !checkReturn(issued, generation, key);
  if (isItself && (mark ?? issued)?.tokenId === tokenId) return "repeated";
  if (!token || !isUsable(token, nowMs)) throw tokenUnusable(node, isEphemeral);
  if (token.node !== undefined && canonicalNodeName(token.node) !== node)
    throw refused(node, `the token is for node "${token.node}"`);
  if (records.isRevoked) throw dismissed(node, "revoked");
  // A generation newer than the last certificate means that the node was revoked.
  const isReadmitted = token.readmits === true && generation === (issued?.generation ?? 0);
  const mayUseName = !isEphemeral && (token.node !== undefined || isItself || isReadmitted);
  const owner = ownerOfName(records);
  const isTaken = Boolean(issued || known || isInCatalog);
  const isOfOperator = join.isServer || relays?.includes(node);
  const isOfOthers =
    token.tenant === undefined
      ? owner !== undefined && !mayUseName
      : owner !== token.tenant && (isTaken || isOfOperator);
  if (isOfOthers) throw nameOfOthers(node, mark !== undefined);
  if (relays?.includes(node) && !mayUseName) throw nameKnown(node, "this name is reserved for a relay");
  if (mark && isItself) return "itself";
  if (isEphemeral && join.isServer) throw nameKnown(node, "a server has this name");
  // A store that was restored from a backup can have an older certificate than the machine.
  if (earlier && issued && issued.generation !== earlier.generation && issued.untilMs >= earlier.untilMs)
    throw dismissed(node, "replaced");
  if (mark || (known?.fabric?.isEphemeral && !issued)) {
    const isStarting =
      mark && !mark.state && !known && Math.abs(nowMs - mark.joinedAtMs) < limits.firstSessionMs;
    if (mark?.state !== "ending" && (records.isLive || isStarting)) throw nameInUse(node);
    return "vacate";
  }
  if ((known || isInCatalog) && !mayUseName) throw nameKnown(node, "a node of this name is in the catalog");
  if (isEphemeral && issued) throw nameKnown(node, "an ordinary node has a certificate for this name");
  return "admitted";
}
