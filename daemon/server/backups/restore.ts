/**
 * Restores chosen user data of a backup into the running fabric.
 *
 * Always holds:
 * - Everything is planned and checked before the first write.
 * - All policies are written as one change, and first, because their feature has checks of its own.
 * - The other entries go through the writers that clients use, so other writes continue and keys keep their history. A
 *   key is written only if it is as the plan saw it, so a lock that is acquired meanwhile is never overwritten.
 * - A restore that was interrupted can be repeated, and then writes only the rest.
 */
import type { RestoreRequest, RestoreResult } from "../../../api/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { count } from "../../../base/text/index.ts";
import type { PoolAuthority } from "../../../ipam/index.ts";
import {
  assertKey,
  assertRoom,
  assertValue,
  declaredSetsPrefix,
  entriesIn,
  isNamed,
  loadPolicyChange,
  type RegistryReads,
  type RegistryWriter,
  type RestoreAction,
  RestorePlanner,
  type RestoreStep,
  registryLimits,
  restoreActions,
  SavedOwners,
  selectRecords,
  type TxnOperation,
  tenantsAt,
  userEntry,
} from "../../../registry/index.ts";
import { again, inParts, retry, type Store } from "../../../store/index.ts";
import type { PolicyChange } from "../server-part.ts";
import { backupLimits } from "./limits.ts";

export interface RestoreOptions {
  readonly store: Store;
  readonly registry: RegistryReads;
  readonly writer: RegistryWriter;
  readonly pools: Pick<PoolAuthority, "networks">;
  readonly changePolicies: (change: PolicyChange) => Promise<void>;
  readonly kvValueBytesMax: number | undefined;
}

const attemptsMax = 8;

/** @throws REGISTRY_SNAPSHOT_NO_MATCH, REGISTRY_SNAPSHOT_INVALID, REGISTRY_SNAPSHOT_BLOCKED, errors of the writers */
export async function restoreUserData(
  options: RestoreOptions,
  { records, selection, prunes, isDryRun, origin }: RestoreRequest,
): Promise<RestoreResult> {
  const { store, registry, pools } = options;
  const saved = entriesIn(selectRecords(records, selection));
  // The plan must not see half of a large change of policies.
  await (await loadPolicyChange()).finishPolicyChange(store);
  await registry.barrier();
  const networks = new Set((await pools.networks()).map(({ name }) => name));
  const sets = entriesIn((await store.range(declaredSetsPrefix)).items);
  const tenants = origin && tenantsAt(origin, registry.tenancy);
  const owners = tenants && new SavedOwners(tenants, registry.tenancy, saved);
  const planner = new RestorePlanner({ registry, networks, sets, selection, prunes, owners });
  const steps = planner.plan(saved);
  const blocked = steps.find(({ action, entry }) => action === "skip" && isNamed(selection, entry));
  if (blocked)
    throw new FabricError(
      "REGISTRY_SNAPSHOT_BLOCKED",
      `restore ${titleOf(blocked)}: ${blocked.reason}. Nothing was changed`,
    );
  const work = steps.filter(isWrite);
  assertWritable(options, work);
  const taken = isDryRun ? work : await write(options, planner, work);
  const result = resultOf([...taken, ...steps.filter((step) => !isWrite(step))]);
  return owners?.leftOut.length ? { ...result, leftOut: [...owners.leftOut] } : result;
}

function assertWritable(options: RestoreOptions, work: readonly RestoreStep[]): void {
  const { registry, kvValueBytesMax = registryLimits.kvValueBytesMax } = options;
  for (const { action, entry } of work) {
    if (entry.kind !== "key" || action === "delete") continue;
    assertKey(entry.name);
    assertValue(entry.name, entry.data.value, kvValueBytesMax);
  }
  // Keys are written in several transactions, of which only the last might exceed a quota.
  assertRoom(
    registry,
    work.flatMap(({ action, entry }) => (entry.kind === "key" && action !== "delete" ? entry.data : [])),
  );
}

/** Returns the steps as they were taken. */
async function write(options: RestoreOptions, planner: RestorePlanner, work: readonly RestoreStep[]) {
  const taken = work.filter(({ entry }) => entry.kind === "policy");
  const put = policiesOf(taken, "create", "change");
  const remove = policiesOf(taken, "delete");
  if (taken.length > 0) await options.changePolicies({ put, remove, labels: new Map() });
  const keys = work.filter(({ entry }) => entry.kind === "key");
  const others = work.filter(({ entry }) => entry.kind !== "policy" && entry.kind !== "key");
  const deletions = others.filter(({ action }) => action === "delete").toReversed();
  try {
    for (const step of [...deletions, ...others.filter(({ action }) => action !== "delete")]) {
      await writeOther(options, step);
      taken.push(step);
    }
    const { restoreKeysPerTxnMax: writesMax, restoreTxnBytesMax: bytesMax } = backupLimits;
    for (const part of inParts(keys, { writesMax, bytesMax, sizeOf }))
      taken.push(...(await writeKeys(options, planner, part)));
  } catch (error) {
    if (!isFabricError(error) || taken.length === 0) throw error;
    const progress = `The restore has made ${taken.length} of ${count(work.length, "change")}; repeat it for the rest`;
    throw new FabricError(error.code, `${error.message}. ${progress}`, { cause: error });
  }
  return taken;
}

/** Writes the keys in one transaction. Those that a client has changed since the plan are decided again. */
function writeKeys(
  { registry, writer }: RestoreOptions,
  planner: RestorePlanner,
  planned: readonly RestoreStep[],
): Promise<readonly RestoreStep[]> {
  const error = () =>
    new FabricError(
      "REGISTRY_CONTENDED",
      "restore keys: other clients kept changing them; stop these clients",
    );
  return retry({ attemptsMax, error }, async () => {
    const steps = planned.flatMap(({ action, entry }) => {
      const stored = registry.kv(entry.name);
      const current = stored && userEntry("key", stored);
      if (action !== "delete") return [planner.toRestore(entry, current)];
      return current ? [planner.toPrune(current)] : [];
    });
    const operations = steps.filter(isWrite).flatMap(keyOperation);
    return operations.length === 0 || (await writer.txn(operations)).errors.length === 0 ? steps : again;
  });
}

function keyOperation({ action, entry, current }: RestoreStep): readonly TxnOperation[] {
  if (entry.kind !== "key") return [];
  const { key, value, flags } = entry.data;
  const index = current?.kind === "key" ? (current.data.modifyIndex ?? 0) : 0;
  const operation = { kind: "kv", key, flags, index, session: "" } as const;
  return action === "delete"
    ? [{ ...operation, verb: "delete-cas", value: new Uint8Array() }]
    : [{ ...operation, verb: "cas", value }];
}

/** The catalog's transactions refuse to change a node of the fabric. */
async function writeOther({ registry, writer }: RestoreOptions, step: RestoreStep): Promise<unknown> {
  const { kind, data } = step.entry;
  const isDeleted = step.action === "delete";
  const change = { verb: isDeleted ? "delete" : "set", index: 0 } as const;
  const run = async (operation: TxnOperation) => {
    const [error] = (await writer.txn([operation])).errors;
    if (error) throw new FabricError("REGISTRY_INVALID", `restore ${titleOf(step)}: ${error.what}`);
  };
  switch (kind) {
    case "history rule":
      return isDeleted ? writer.deleteHistoryRule(data.prefix) : writer.putHistoryRule(data);
    case "query":
      if (isDeleted) return writer.deleteQuery(data.id);
      if (step.current?.kind === "query") return writer.updateQuery(step.current.data.id, data);
      // Clients may know the query by its id, which is free unless the query was renamed.
      return writer.createQuery(data, registry.query(data.id) ? undefined : data.id);
    case "node":
      return run({ ...change, kind, record: { ...data, datacenter: registry.datacenter } });
    case "service":
      return run({ ...change, kind, record: data });
    case "check": {
      const { status, output } = registry.checkOfNode(data.node, data.id) ?? data;
      return run({ ...change, kind, record: { ...data, status, output } });
    }
    case "key":
    case "policy":
    case "set":
      return undefined;
    default:
      return kind satisfies never;
  }
}

function policiesOf(steps: readonly RestoreStep[], ...actions: readonly RestoreAction[]) {
  return steps.flatMap(({ action, entry }) =>
    entry.kind === "policy" && actions.includes(action) ? [entry.data] : [],
  );
}

function isWrite({ action }: RestoreStep): boolean {
  return action === "create" || action === "change" || action === "delete";
}

function sizeOf({ entry }: RestoreStep): number {
  return entry.name.length + (entry.kind === "key" ? entry.data.value.length : 0);
}

function titleOf({ entry }: RestoreStep): string {
  return `${entry.kind} ${JSON.stringify(entry.name)}`;
}

function resultOf(steps: readonly RestoreStep[]): RestoreResult {
  const byAction = Map.groupBy(steps, ({ action }) => action);
  const of = (action: RestoreAction) => byAction.get(action) ?? [];
  const counts = Object.fromEntries(restoreActions.map((action) => [action, of(action).length]));
  return {
    counts: counts as RestoreResult["counts"],
    steps: restoreActions
      .flatMap((action) => of(action).slice(0, backupLimits.restoreListedMax))
      .map(({ action, entry: { kind, name }, reason }) => ({
        action,
        kind,
        name,
        ...(reason && { reason }),
      })),
  };
}
