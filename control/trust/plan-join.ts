/** Reads the records of a join with a token, and turns the decision of admission.ts into one transaction. */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { isGathering } from "../../ipam/index.ts";
import { liveKey, type NodeRecord, nodeKey, readRelayList, relayListKey } from "../../registry/index.ts";
import {
  again,
  type Compare,
  type Operation,
  parseRecord,
  putRecord,
  readKeys,
  type Store,
  type StoreItem,
} from "../../store/index.ts";
import { admit, type Join, type JoinRecords, ownerOfName } from "./admission.ts";
import {
  type EphemeralNodes,
  type EphemeralRecord,
  newEphemeralGeneration,
  restoreGeneration,
} from "./ephemeral-nodes.ts";
import type { IssuedRecord } from "./issued.ts";
import { boundTo } from "./join-token.ts";
import type { TokenRecord } from "./join-tokens.ts";
import {
  ephemeralNodesPrefix,
  ephemeralTokensPrefix,
  forgottenPrefix,
  generationsPrefix,
  issuedPrefix,
  membersPrefix,
  revokedMachineKey,
  tokensPrefix,
} from "./keys.ts";
import type { TrustLimits } from "./limits.ts";

/** The preconditions of a certificate; it is issued only if all still hold. */
export interface Preconditions {
  readonly generation: number;
  readonly keys: readonly string[];
  readonly compare: readonly Compare[];
  readonly writes: readonly Operation[];
  readonly tokenId?: string;
  readonly tenant?: string | undefined;
  /** The token of which the certificate spends a use. */
  readonly token?: StoreItem | undefined;
}

export interface JoinContext {
  readonly store: Store;
  readonly clock: Clock;
  readonly limits: TrustLimits;
  readonly nodes: EphemeralNodes;
}

/** Returns `again` after it has tried to remove the node that has the name. @throws the errors of `admit` and of the store */
export async function planJoin(
  { store, clock, limits, nodes }: JoinContext,
  join: Join,
  key: string,
): Promise<Preconditions | typeof again> {
  const { node, tokenId, earlier } = join;
  const compared = [generationsPrefix + node, issuedPrefix + node, ephemeralNodesPrefix + node];
  const items = await readKeys(store, [
    ...compared,
    (join.isEphemeral ? ephemeralTokensPrefix : tokensPrefix) + tokenId,
    nodeKey(node),
    liveKey(node),
    relayListKey,
    forgottenPrefix + node,
    ...(earlier ? [revokedMachineKey(tokenId, earlier.generation)] : []),
  ]);
  const [generation, issued, mark, token, known, live, relays, forgotten, revoked] = items;
  const records: JoinRecords = {
    token: token && parseRecord<TokenRecord>(token),
    known: known && parseRecord<NodeRecord>(known),
    generation: generation ? parseRecord<number>(generation) : 0,
    issued: issued && parseRecord<IssuedRecord>(issued),
    mark: mark && parseRecord<EphemeralRecord>(mark),
    relays: readRelayList(relays),
    isLive: live !== undefined,
    isRevoked: revoked !== undefined,
  };
  const nowMs = clock.wallMs();
  const admission = admit(join, key, records, { nowMs, limits });
  if (admission === "vacate") {
    // A returning machine must get in, because the recovery needs its addresses.
    if (!earlier && (await isGathering(store))) throw recovering(node);
    await nodes.remove({ node, mark });
    return again;
  }
  const compare = compared.map((each, index) => ({ key: each, modRevision: items[index]?.modRevision ?? 0 }));
  if (admission === "repeated")
    return {
      generation: records.generation,
      keys: records.issued?.keys ?? [key],
      compare,
      writes: [],
      tokenId,
      tenant: records.issued?.tenant,
    };
  const tenant = records.token?.tenant ?? ownerOfName(records);
  // The certificate of a forgotten node stays valid, and must not act under the name of another owner.
  const changesOwner = !issued && forgotten && parseRecord<IssuedRecord>(forgotten).tenant !== tenant;
  const next = records.generation + (changesOwner ? 1 : 0);
  const kind = changeOfKind(join, { ...records, generation: next }, nowMs);
  const revocation = changesOwner && !join.isEphemeral ? [putRecord(generationsPrefix + node, next)] : [];
  // The record of the cluster member with this name is deleted, because the token may be used by another machine.
  const writes = [...kind.writes, ...revocation, { op: "delete", key: membersPrefix + node } as const];
  return {
    generation: kind.generation,
    keys: [boundTo(tenant, key)],
    compare,
    writes,
    tokenId,
    token,
    tenant,
  };
}

/** The last token of a node decides whether it is ephemeral. A mark that exists here is that of the joining machine. */
function changeOfKind(
  { node, tokenId, isEphemeral }: Join,
  { mark, generation }: JoinRecords,
  nowMs: number,
): Pick<Preconditions, "generation" | "writes"> {
  const key = ephemeralNodesPrefix + node;
  if (!isEphemeral)
    return mark
      ? { generation: mark.generationBefore, writes: [{ op: "delete", key }, restoreGeneration(node, mark)] }
      : { generation, writes: [] };
  const record: EphemeralRecord = {
    generation: mark?.generation ?? newEphemeralGeneration(),
    generationBefore: mark?.generationBefore ?? generation,
    tokenId,
    joinedAtMs: nowMs,
  };
  return {
    generation: record.generation,
    writes: [putRecord(key, record), putRecord(generationsPrefix + node, record.generation)],
  };
}

function recovering(node: string): FabricError {
  return new FabricError(
    "CONTROL_NODE_NAME_TAKEN",
    `admit node "${node}": an ephemeral node has this name, and may be alive during a recovery`,
    { fix: "wait until the recovery is finished, or choose another name with --node", details: { node } },
  );
}
