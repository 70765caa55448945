/**
 * Plans and applies sets. An apply takes the lock, plans, and then writes in this order:
 *
 * 1. Removes networks. If that fails, the previous record still holds, and the servers restore it.
 * 2. Stores the new members, and the former ones as `leaving`. From here on the set owns both, so a repeated apply
 *    needs no `--adopt` and forgets no removal.
 * 3. Writes tenants and networks, then all policies and labels of networks as one change, removals included.
 * 4. Writes the other members, and removes the other former ones.
 * 5. Stores the members alone.
 */
import { isDeepStrictEqual } from "node:util";
import type { ServerAcl } from "../../api/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { tenantOfName } from "../../base/tenancy/index.ts";
import type { Log } from "../../daemon/process/index.ts";
import { allRights, type RegistryReads, type RegistryWrites, type Rights } from "../../registry/index.ts";
import type { Store } from "../../store/index.ts";
import { gatewayReason } from "../peers/server/tenant-peers.ts";
import type { StoredPolicies } from "../policy/server/stored-policies.ts";
import type { SetChange, SetMember } from "./declaration/member.ts";
import { whyOtherFile } from "./declaration/other-file.ts";
import type { Declared, OwnerOf, Planner } from "./declaration/planner.ts";
import { isSetOfTenant, isTenantSection, setOfOperator } from "./declaration/tenant-set-rules.ts";
import { growthOf } from "./growth.ts";
import { setLimits } from "./limits.ts";
import type { SetLock, Turn } from "./lock.ts";
import { isPolicyChange, isWrittenFirst, writePolicies } from "./policy-step.ts";
import { ownerAccessor, type SetRecord, type StoredSet } from "./records.ts";
import type { SetRecords } from "./set-records.ts";
import type { ImportedSet, KeyOwner, SetPlan, SetRequest, SetSummary } from "./shapes.ts";
import { type Attempt, putMembers, removeMembers } from "./write-members.ts";

export interface SetsOptions {
  readonly store: Store;
  readonly records: SetRecords;
  readonly registry: Pick<RegistryReads, "onChange" | "barrier" | "index" | "acl" | "tenancy">;
  readonly writer: Pick<RegistryWrites, "withinQuotas">;
  readonly planner: Planner;
  readonly policies: Pick<StoredPolicies, "changePolicies">;
  readonly lock: SetLock;
  readonly acl: ServerAcl | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

export class Sets {
  readonly #options: SetsOptions;
  #requests = 0;

  constructor(options: SetsOptions) {
    this.#options = options;
  }

  /** Returns all sets, or those of one tenant. */
  async list(tenant?: string): Promise<readonly SetSummary[]> {
    return [...(await this.#options.records.read())]
      .filter(([name]) => isVisible(name, tenant))
      .map(([name, { members, appliedAtMs, currentReport }]) => {
        const sections = [...Map.groupBy(members, ({ section }) => section)];
        const counts = Object.fromEntries(sections.map(([section, { length }]) => [section, length]));
        return { name, members: counts, appliedAtMs, ...currentReport };
      });
  }

  async ownerOfKey(key: string, rights: Rights): Promise<KeyOwner> {
    const [set] =
      [...(await this.#options.records.read())].find(([, { members }]) =>
        members.some(({ section, name }) => section === "keys" && name === key),
      ) ?? [];
    if (set === undefined) return { isOwned: false };
    const { tenant, spec } = rights;
    const isNamed =
      tenant === undefined
        ? rights.allows("operator", "", "read")
        : isVisible(set, tenant) && spec.narrowed?.limits.operator !== "deny";
    return { isOwned: true, ...(isNamed && { set }) };
  }

  /** @throws SET_INVALID, SET_LIMIT, REGISTRY_PERMISSION_DENIED */
  plan(request: SetRequest, rights: Rights): Promise<SetPlan> {
    return this.#counted(async () => (await this.#plan(request, rights, "read")).plan);
  }

  /** Returns the plan that it carried out. @throws SET_PLAN_OUTDATED, SET_BUSY, the first refusal, as `plan` */
  apply(request: SetRequest, rights: Rights): Promise<SetPlan> {
    const { lock, acl, clock, log, planner, writer, records } = this.#options;
    const accessor = acl && rights === allRights ? ownerAccessor : rights.spec.accessor;
    const apply = async ({ store, assertHeld }: Turn, declared: Declared): Promise<SetPlan> => {
      const { plan, changes, sets, ownerOf, members, leaving } = await this.#plan(
        request,
        rights,
        "write",
        declared,
      );
      const { set, id, steps } = plan;
      if (request.plan !== undefined && request.plan !== id && steps.length > 0) throw outdated(set);
      const refusal = steps.find((step) => step.refusal)?.refusal;
      if (refusal) throw new FabricError(refusal.code as FabricError["code"], refusal.message, refusal);
      const record = { members, accessor, appliedAtMs: clock.wallMs() };
      const stored = sets.get(set);
      const isStored = stored
        ? !stored.leaving && stored.accessor === record.accessor && isDeepStrictEqual(stored.members, members)
        : members.length === 0;
      if (isStored && steps.length === 0) return plan;

      const removals = changes
        .filter(({ action }) => action === "remove" || action === "replace")
        .toReversed();
      const attempt: Attempt = (_, write) => {
        assertHeld();
        return write();
      };
      const remove = (selected: typeof removals) => removeMembers(selected, attempt);
      await remove(removals.filter(({ kind }) => kind.replaces));
      const others = adoptions(set, members, sets, ownerOf);
      await records.write(store, new Map([[set, { ...record, leaving }], ...others]));
      const put = async (selected: typeof changes) => {
        for (const [kind, own] of Map.groupBy(selected, (change) => change.kind)) {
          const isTogether = ({ action }: SetChange) =>
            kind.createAll !== undefined && (action === "create" || action === "replace");
          await kind.createAll?.(
            own.filter(isTogether).map(({ member }) => member.spec),
            assertHeld,
          );
          await putMembers(
            own.filter((each) => !isTogether(each)),
            attempt,
          );
        }
      };
      await put(changes.filter(isWrittenFirst));
      assertHeld();
      await writePolicies(this.#options.policies, changes);
      await put(changes.filter((change) => !isWrittenFirst(change) && !isPolicyChange(change)));
      await remove(removals.filter((change) => !change.kind.replaces && !isPolicyChange(change)));
      await records.write(store, new Map([[set, record]]));
      log.info({ set, plan: id, steps: steps.length }, "applied a set");
      const reasons = await whyUnconfirmed(changes);
      const unconfirmed =
        rights.tenant === undefined
          ? reasons
          : reasons.map(() => `peers may keep their access: ${gatewayReason}`);
      return { ...plan, ...(unconfirmed.length > 0 && { unconfirmed }) };
    };
    return this.#counted(async () => {
      const declared = await planner.define(request, rights.tenant);
      return lock.run((turn) =>
        writer.withinQuotas(growthOf(rights.tenant, declared.members), () => apply(turn, declared)),
      );
    });
  }

  /** Deletes the set and leaves its members. @throws SET_NOT_FOUND, SET_BUSY */
  release(name: string, tenant?: string): Promise<void> {
    return this.#counted(() =>
      this.#options.lock.run(async ({ store }) => {
        const set = (await this.#options.records.read()).get(name);
        if (!set || !isVisible(name, tenant))
          throw new FabricError("SET_NOT_FOUND", `remove set "${name}": no such set; see \`heddle set ls\``);
        assertNotOfOperator(name, set, tenant);
        await this.#options.records.write(store, new Map([[name, undefined]]));
      }),
    );
  }

  /** @throws SET_LIMIT */
  import(name: string, keyPrefix: string, rights: Rights): Promise<ImportedSet> {
    const { planner, records } = this.#options;
    return this.#counted(async () => {
      const { set } = await planner.define({ declaration: { set: name } }, rights.tenant);
      return planner.import(set, keyPrefix, ownersIn(await records.read()), rights);
    });
  }

  async #plan(request: SetRequest, rights: Rights, access: "read" | "write", given?: Declared) {
    const { planner, records, registry } = this.#options;
    const declared = given ?? (await planner.define(request, rights.tenant));
    const { set, members } = declared;
    await registry.barrier();
    const sets = await records.read();
    assertNotOfOperator(set, sets.get(set), rights.tenant);
    // The sets of a tenant count towards its quota instead.
    const siblings = [...sets.keys()].filter(
      (name) => tenantOfName(name, registry.acl.tenants) === rights.tenant,
    );
    const { setsMax } = setLimits;
    if (!sets.has(set) && rights.tenant === undefined && siblings.length >= setsMax)
      throw limit(`the fabric has ${setsMax} sets; combine some`);
    const drawn = await planner.fillPools(declared, sets.get(set)?.members ?? []);
    // Only the names of former members are kept, so that the record stays within the store's limit.
    const leaving = without(ownedBy(sets.get(set)), members).map((member) => ({ ...member, spec: {} }));
    const otherFile = request.replace ? undefined : whyOtherFile(sets.get(set)?.members ?? [], members);
    const context = {
      leaving,
      otherFile,
      ownerOf: ownersIn(sets),
      adopts: request.adopt ?? false,
      rights,
      access,
      drawn,
      setsOfTenant: sets.has(set) ? undefined : siblings.length,
    };
    return { ...(await planner.plan(declared, context)), sets, ownerOf: context.ownerOf, members, leaving };
  }

  async #counted<T>(task: () => Promise<T>): Promise<T> {
    if (this.#requests >= setLimits.setRequestsMax)
      throw limit(`${this.#requests} requests are in progress; retry`);
    this.#requests++;
    try {
      return await task();
    } finally {
      this.#requests--;
    }
  }
}

function isVisible(set: string, tenant: string | undefined): boolean {
  return tenant === undefined || isSetOfTenant(set, tenant);
}

/** The operator may have given a set with networks the prefix of a tenant. @throws REGISTRY_PERMISSION_DENIED */
function assertNotOfOperator(name: string, set: StoredSet | undefined, tenant: string | undefined): void {
  if (tenant !== undefined && !ownedBy(set).every(({ section }) => isTenantSection(section)))
    throw setOfOperator(tenant, name);
}

async function whyUnconfirmed(changes: readonly SetChange[]): Promise<string[]> {
  const ended = changes.filter(
    ({ action }) => action === "change" || action === "replace" || action === "remove",
  );
  const reasons = [...Map.groupBy(ended, ({ kind }) => kind)].map(
    async ([kind, own]) => (await kind.unconfirmed?.(own.flatMap(({ before }) => before ?? []))) ?? [],
  );
  return (await Promise.all(reasons)).flat();
}

function idOf({ section, name }: Pick<SetMember, "section" | "name">): string {
  return `${section}/${name}`;
}

function ownedBy(set: StoredSet | undefined): readonly SetMember[] {
  return [...(set?.members ?? []), ...(set?.leaving ?? [])];
}

function without(members: readonly SetMember[], others: readonly SetMember[]): readonly SetMember[] {
  const ids = new Set(others.map(idOf));
  return members.filter((member) => !ids.has(idOf(member)));
}

function ownersIn(sets: ReadonlyMap<string, StoredSet>) {
  const owners = new Map(
    [...sets].flatMap(([set, stored]) =>
      ownedBy(stored).map((member) => [idOf(member), { set, member }] as const),
    ),
  );
  return (member: Pick<SetMember, "section" | "name">) => owners.get(idOf(member));
}

/** Returns the other sets that lose members, as they are without them. */
function adoptions(
  set: string,
  members: readonly SetMember[],
  sets: ReadonlyMap<string, StoredSet>,
  ownerOf: OwnerOf,
): (readonly [name: string, kept: SetRecord])[] {
  return [...Map.groupBy(members, (member) => ownerOf(member)?.set ?? set)].flatMap(([name, taken]) => {
    const other = sets.get(name);
    if (!other || name === set) return [];
    const leaving = other.leaving && { leaving: without(other.leaving, taken) };
    return [[name, { ...other, members: without(other.members, taken), ...leaving }]];
  });
}

function outdated(set: string): FabricError {
  return new FabricError(
    "SET_PLAN_OUTDATED",
    `apply set "${set}": the fabric or the file has changed since the plan; run \`heddle plan\` again`,
  );
}

function limit(why: string): FabricError {
  return new FabricError("SET_LIMIT", `plan a set: ${why}`);
}
