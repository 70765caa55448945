/**
 * Restores the members of sets that were changed by hand. Every server compares without the lock. One that finds work
 * takes the lock and compares again, so it neither repeats the work of another server nor undoes an apply.
 *
 * Invariants:
 * - A member is written with the current rights of the token that applied its set.
 * - No network is deleted, and no former member is removed. Both need an apply. The exception are the former policies of
 *   an interrupted apply: together with the new ones they would be a state that no file describes.
 * - The policies of a set and the labels of its networks are restored as one change.
 *
 * Cost: nothing while the store does not change; otherwise one comparison per `setCheckMs` of the members that may differ (suspects.ts).
 */

import { FabricError, isFabricError, messageOf } from "../../base/errors/index.ts";
import { tenantOfName } from "../../base/tenancy/index.ts";
import { count, someOf } from "../../base/text/index.ts";
import { isGathering } from "../../ipam/index.ts";
import { allRights, type Rights } from "../../registry/index.ts";
import type { SetChange } from "./declaration/member.ts";
import type { TenantSetRules } from "./declaration/tenant-set-rules.ts";
import { growthOf } from "./growth.ts";
import { setLimits } from "./limits.ts";
import type { Turn } from "./lock.ts";
import { isPolicyChange, isRelabelling, isWrittenFirst, putMember, writePolicies } from "./policy-step.ts";
import { ownerAccessor, reportWrite, type StoredSet } from "./records.ts";
import type { SetsOptions } from "./sets.ts";
import { Suspects } from "./suspects.ts";
import { type Attempt, putMembers } from "./write-members.ts";

/** Restored members that the log names per pass. */
const loggedMembersMax = 100;

export class Restorer {
  readonly #options: SetsOptions;
  readonly #suspects: Suspects;
  /** Revision of the store at the last comparison that left nothing to retry. */
  #checkedIndex = 0;
  /** By set: the time before which a failed write is not repeated. */
  readonly #retryAtMs = new Map<string, number>();

  constructor(options: SetsOptions) {
    this.#options = options;
    this.#suspects = new Suspects(options.registry, (member) => options.planner.topicOf(member));
  }

  /** @throws errors of the store, SET_BUSY */
  async check(): Promise<void> {
    const { store, records, registry, writer, lock, clock } = this.#options;
    const { index } = registry;
    if (index === this.#checkedIndex && this.#retryAtMs.size === 0) return;
    for (const [name, atMs] of this.#retryAtMs) if (atMs <= clock.monotonicMs()) this.#retryAtMs.delete(name);
    // During a recovery the networks come back from the nodes.
    if (await isGathering(store)) return;
    const sets = await records.read();
    this.#suspects.keepOnly(sets);
    for (const [name, set] of sets) {
      if (this.#retryAtMs.has(name)) continue;
      const changes = await this.#differences(name, set);
      if (changes.some(({ refusal }) => !refusal) || this.#problemOf(set, changes) !== set.report.problem)
        await lock.run((turn) =>
          writer.withinQuotas(growthOf(tenantOfName(name, registry.acl.tenants), set.members), () =>
            this.#restore(name, turn),
          ),
        );
    }
    this.#checkedIndex = index;
  }

  async #restore(name: string, { store, assertHeld }: Turn): Promise<void> {
    const { records, registry, clock, log } = this.#options;
    await registry.barrier();
    const set = (await records.read()).get(name);
    if (!set) return;
    const changes = await this.#differences(name, set);
    const work = changes.filter(({ refusal }) => !refusal);
    // Many writes take seconds, for example after a snapshot. The status must not be ok meanwhile.
    if (work.length > 1 && set.report.problem === undefined && !set.leaving) {
      const problem = `restoring ${count(work.length, "member")}`;
      await store.txn({ success: [reportWrite(name, { ...set.report, problem })] });
    }
    const attempt: Attempt = async (together, write) => {
      assertHeld();
      try {
        await write();
      } catch (error) {
        if (!isFabricError(error)) throw error;
        for (const change of together) change.refusal = error;
        this.#retryAtMs.set(name, clock.monotonicMs() + setLimits.setRetryMs);
      }
    };
    const put = (selected: readonly SetChange[]) =>
      putMembers(selected, attempt, async (change) => {
        if (change.action === "replace" && change.before) await change.kind.remove(change.before);
        await putMember(change);
      });
    await put(work.filter(isWrittenFirst));
    const together = work.filter((each) => !each.refusal && (isPolicyChange(each) || isRelabelling(each)));
    const differing = new Set(changes.filter(isPolicyChange).map(({ member }) => member.name));
    const equal = set.members.filter(({ section, name }) => section === "policies" && !differing.has(name));
    await attempt(together, () => writePolicies(this.#options.policies, together, equal));
    await put(work.filter((change) => !isWrittenFirst(change) && !isPolicyChange(change)));
    for (const change of work.filter(({ refusal }) => !refusal).slice(0, loggedMembersMax)) {
      const found = change.action === "remove" ? "left over" : change.before ? "changed" : "missing";
      log.warn(
        { set: name, member: titleOf(change), found },
        "restored a member of a set; change it in the set's file",
      );
    }
    const problem = this.#problemOf(set, changes);
    const done = changes.filter(({ refusal }) => !refusal).map((change) => this.#publicTitleOf(change));
    if (done.length === 0 && problem === set.report.problem) return;
    if (problem !== undefined && problem !== set.report.problem) {
      const first = changes.find(({ refusal }) => refusal);
      log.error({ set: name, ...(first && { member: titleOf(first), error: first.refusal }) }, problem);
    }
    const restored = done.length > 0 ? { atMs: clock.wallMs(), members: someOf(done) } : set.report.restored;
    const report = { ...(restored && { restored }), ...(problem !== undefined && { problem }) };
    await store.txn({ success: [reportWrite(name, report)] });
  }

  /** Returns the members that differ, each with a refusal unless it can be restored. */
  async #differences(
    name: string,
    { members, leaving = [], accessor }: StoredSet,
  ): Promise<readonly SetChange[]> {
    const { planner } = this.#options;
    const formerPolicies = leaving.filter(({ section }) => section === "policies");
    const changes = await this.#suspects.compare(name, members, async (suspects) =>
      (await planner.compare(suspects, formerPolicies)).filter(({ action }) => action !== "keep"),
    );
    let scope: TenantSetRules | undefined;
    for (const change of changes) {
      try {
        const rights = this.#rightsOf(accessor);
        scope ??= await planner.scopeOf(rights);
        if (scope) scope.authorize(change, "write");
        else planner.authorize(change, rights, "write");
      } catch (error) {
        if (!isFabricError(error) || error.code.startsWith("STORE_")) throw error;
        change.refusal = new FabricError(
          "REGISTRY_PERMISSION_DENIED",
          "the token that applied the set is gone, or lacks the right; apply the set again",
          { cause: error },
        );
      }
      if (change.action === "replace" && change.kind.checkRemoval)
        change.refusal ??= new FabricError(
          "SET_FOREIGN",
          "it must be deleted first; change the file, or apply it again",
        );
    }
    scope?.checkQuotas(changes.filter(({ refusal }) => !refusal));
    await planner.check(changes.filter(({ refusal }) => !refusal));
    return changes;
  }

  /** @throws REGISTRY_TOKEN_UNKNOWN */
  #rightsOf(accessor: string): Rights {
    const { acl, registry } = this.#options;
    if (!acl || accessor === ownerAccessor) return allRights;
    const secret = accessor === "" ? "" : acl.reads.tokens.get(accessor)?.secret;
    if (secret === undefined)
      throw new FabricError("REGISTRY_TOKEN_UNKNOWN", `token ${accessor} was deleted`);
    return acl.rights.of(secret).among(registry.tenancy.tenants);
  }

  #problemOf({ leaving }: StoredSet, changes: readonly SetChange[]): string | undefined {
    const first = changes.find(({ refusal }) => refusal);
    if (!first) return leaving && "its apply did not finish; repeat it";
    const isPrivate = this.#isPrivate(first) && first.refusal?.code !== "REGISTRY_PERMISSION_DENIED";
    return `restore ${this.#publicTitleOf(first)}: ${isPrivate ? "it failed; see the log" : messageOf(first.refusal)}`;
  }

  /** Readers of a report need no right on keys, services and queries, so it does not name them. */
  #isPrivate({ kind }: SetChange): boolean {
    return this.#options.acl !== undefined && kind.subjects !== undefined;
  }

  #publicTitleOf(change: SetChange): string {
    return this.#isPrivate(change) ? `a ${change.kind.title}` : titleOf(change);
  }
}

function titleOf({ kind, member }: SetChange): string {
  return `${kind.title} ${member.name}`;
}
