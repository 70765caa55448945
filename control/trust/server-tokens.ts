/**
 * Tokens that admit a server. Their text and their records differ from those of nodes, so that neither kind is taken for
 * the other.
 *
 * A joining server sends a random claim, which it has stored before. A use of the token belongs to that claim until the
 * token expires, so a server that lost the reply can ask again, and nobody else can.
 */
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { parseRecord, putRecord, readKeys, type Store, type StoreItem, update } from "../../store/index.ts";
import { contention } from "./contention.ts";
import { hashSecret, isSecret } from "./join-token.ts";
import type { TokenRecord } from "./join-tokens.ts";
import { serverTokensPrefix } from "./keys.ts";

export interface ServerProof {
  readonly tokenId: string;
  readonly secret: string;
  readonly claim: string;
}

/** Changes nothing. @throws CONTROL_TOKEN_REFUSED */
export async function checkServerToken(store: Store, clock: Clock, proof: ServerProof): Promise<void> {
  const [item] = await readKeys(store, [serverTokensPrefix + proof.tokenId]);
  afterUse(item, proof, clock);
}

/** @throws CONTROL_TOKEN_REFUSED */
export async function spendServerToken(store: Store, clock: Clock, proof: ServerProof): Promise<void> {
  const key = serverTokensPrefix + proof.tokenId;
  await update(store, key, contention("admit a server"), (item) => ({
    writes: [putRecord(key, afterUse(item, proof, clock))],
  }));
}

function afterUse(item: StoreItem | undefined, { secret, claim }: ServerProof, clock: Clock): TokenRecord {
  const record = item && parseRecord<TokenRecord>(item);
  if (record && isSecret(secret, record.hash) && clock.wallMs() < record.expiresAtMs) {
    const { claims = [], usesLeft } = record;
    if (claims.some((hash) => isSecret(claim, hash))) return record;
    if (usesLeft > 0) return { ...record, usesLeft: usesLeft - 1, claims: [...claims, hashSecret(claim)] };
  }
  throw new FabricError(
    "CONTROL_TOKEN_REFUSED",
    "admit a server: the token is unknown, used up or expired; create another with `heddle token create --role server`",
  );
}
