/** The one record of a move. The write that changes its stage is the moment at which the authority changes. */
import * as z from "zod";
import { parseJson } from "../../../base/text/index.ts";
import { putRecord, readKeys, type Store } from "../../../store/index.ts";
import { isHeld, type Order, stageShape } from "../messages.ts";
import { refusal } from "../refusals.ts";
import { commandKey, moveKey } from "./keys.ts";

const keysMarkShape = z.object({ index: z.number(), neverLocked: z.int() });
/** Consul's keys at one moment: their index, and the number of those that never had a lock. */
export type KeysMark = z.infer<typeof keysMarkShape>;

const recordShape = z.object({
  stage: stageShape,
  round: z.int(),
  /** The nodes that a running command has redirected in the stage `beside`. In the other stages all nodes are. */
  redirected: z.array(z.string()),
  holdMs: z.number(),
  wasAborted: z.boolean(),
  /** The entries that Heddle had before the first import, such as its admin token. They stay, and never go to Consul. */
  own: z.array(z.string()),
  /** The entries of Consul that Heddle refused. The way back leaves them alone. */
  skipped: z.array(z.string()),
  /** The index of Consul's keys at the last import; absent before the first one is complete. */
  importedIndex: z.number().optional(),
  /** True if a snapshot was restored since the switch. */
  wasRestored: z.boolean().optional(),
  /** The highest index of a session that Consul had at the switch. */
  sessionIndex: z.number().optional(),
  /** Consul's keys as Heddle left them. Absent while Heddle writes them. */
  left: keysMarkShape.optional(),
});
export type MoveRecord = z.infer<typeof recordShape>;

export const noMove: MoveRecord = {
  stage: "beside",
  round: 0,
  redirected: [],
  holdMs: 0,
  wasAborted: false,
  own: [],
  skipped: [],
};

export interface StoredMove {
  readonly record: MoveRecord;
  readonly revision: number;
  /** True while a server carries out a command. */
  readonly isBusy: boolean;
}

/** @throws MOVE_REFUSED */
export function parseMove(text: string | Uint8Array | undefined): MoveRecord {
  const record = text === undefined ? noMove : recordShape.safeParse(parseJson(text)).data;
  if (record) return record;
  throw refusal(
    "read the state of the move from Consul: the record has an unknown form",
    "install the same release on all servers",
  );
}

/** The result is current. @throws STORE_UNAVAILABLE, MOVE_REFUSED */
export async function readMove(store: Store): Promise<StoredMove> {
  const [item, command] = await readKeys(store, [moveKey, commandKey]);
  return { record: parseMove(item?.value), revision: item?.modRevision ?? 0, isBusy: command !== undefined };
}

/** Starts the next round. Returns undefined if the record has changed since it was read. @throws errors of `Store.txn` */
export async function writeMove(
  store: Store,
  current: StoredMove,
  change: Partial<MoveRecord>,
): Promise<StoredMove | undefined> {
  const record = { ...current.record, round: current.record.round + 1, ...change };
  const { succeeded, revision } = await store.txn({
    compare: [
      { key: moveKey, modRevision: current.revision },
      { key: commandKey, exists: current.isBusy },
    ],
    success: [putRecord(moveKey, record)],
  });
  return succeeded ? { ...current, record, revision } : undefined;
}

/** True if the record must not outlast its command. */
export function isUnderWay({ stage, redirected }: MoveRecord): boolean {
  return isHeld(stage) || (stage === "beside" && redirected.length > 0);
}

/** Returns the change that ends a hold on the side where it began, and gives Consul its ports back if it is that side. */
export function endOf({ stage }: Pick<MoveRecord, "stage">): Partial<MoveRecord> {
  if (!isHeld(stage)) return { redirected: [] };
  return { stage: stage === "returning" ? "switched" : "beside", wasAborted: true, redirected: [] };
}

export function orderOf({ stage, round, redirected, holdMs, wasAborted }: MoveRecord, node: string): Order {
  return { stage, round, holdMs, wasAborted, isRedirected: stage !== "beside" || redirected.includes(node) };
}
