/**
 * Compares the members of a set with the fabric, and writes the difference. It takes no lock and stores no set; the
 * caller does both.
 *
 * Invariants:
 * - Nothing about a member is returned before the token's right on it was checked.
 * - No secret is in a step, in an error or in the ID of a plan, which would let its reader test guesses.
 *
 * Cost: one read per kind that the set has, and linear in its members. Other requests run after each `membersPerTurn`.
 */
import { hash } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { hiddenName } from "../../../api/index.ts";
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import { checkBounded } from "../../../base/files/index.ts";
import { type KubernetesPolicy, plainPolicy, rangeBytesOf } from "../../../policy/index.ts";
import type { Rights, Topic } from "../../../registry/index.ts";
import { setLimits } from "../limits.ts";
import type { ImportedSet, PlanStep, SetPlan, SetRequest } from "../shapes.ts";
import type { DeclarationHost, Kind } from "./kind.ts";
import type { SetChange, SetMember } from "./member.ts";
import { bgpPeerKind, exportKind, networkKind, peerKind, policyKind, routeKind } from "./network-kinds.ts";
import { fillPools } from "./network-pools.ts";
import { keyKind, queryKind, serviceKind } from "./registry-kinds.ts";
import { declarationShape, type Section } from "./schema.ts";
import { assertEntryCounts, assertSetSize, kibibytes, type SizedMember } from "./set-size.ts";
import { tenantKind } from "./tenant-kind.ts";
import { assertDeclarationOfTenant, isSetOfTenant, TenantSetRules } from "./tenant-set-rules.ts";

const membersPerTurn = 1000;

/** Returns the set that has a member, with its stored form. */
export type OwnerOf = (
  member: Pick<SetMember, "section" | "name">,
) => { readonly set: string; readonly member: SetMember } | undefined;

export interface Declared {
  readonly set: string;
  readonly members: readonly SetMember[];
  /** The place of each member in the declaration. */
  readonly places: ReadonlyMap<SetMember, readonly (string | number)[]>;
}

export class Planner {
  /** In the order of writing: a member comes after those that it refers to. */
  readonly #kinds: Readonly<Record<Section, Kind>>;
  readonly #host: DeclarationHost;

  constructor(host: DeclarationHost) {
    this.#host = host;
    this.#kinds = {
      tenants: tenantKind(host),
      networks: networkKind(host),
      policies: policyKind(host),
      peers: peerKind(host),
      bgpPeers: bgpPeerKind(host),
      routes: routeKind(host),
      keys: keyKind(host),
      services: serviceKind(host),
      queries: queryKind(host),
      exports: exportKind(host),
    };
  }

  /** @throws SET_INVALID, SET_LIMIT, and the errors of the single commands; `details.at` is the place of the entry */
  async define(
    { declaration, files = {} }: Pick<SetRequest, "declaration" | "files">,
    tenant?: string,
  ): Promise<Declared> {
    const invalid = (why: string) => new FabricError("SET_INVALID", why);
    assertEntryCounts(declaration, this.#host.networksMax);
    const { data, issues } = checkBounded(declarationShape, declaration);
    if (!data) throw invalid(`read the declaration: ${issues[0]?.path.join(".")}: ${issues[0]?.message}`);
    if (tenant !== undefined) {
      assertDeclarationOfTenant(tenant, data);
      data.policies = data.policies?.map((policy) => plainPolicy(policy, tenant)) ?? [];
    }
    const read = (path: string) => {
      const content = Object.hasOwn(files, path) ? files[path] : undefined;
      if (content === undefined) throw invalid(`read ${path}: the request lacks it; add it to "files"`);
      return Buffer.from(content, "base64");
    };
    const places = new Map<SetMember, readonly (string | number)[]>();
    const sized: SizedMember[] = [];
    for (const [section, kind] of this.#sections()) {
      const names = new Set<string>();
      const entries = data[section] ?? [];
      for (const [key, value] of Object.entries(entries)) {
        if (places.size % membersPerTurn === membersPerTurn - 1) await setImmediate();
        const at = [section, Array.isArray(entries) ? Number(key) : key];
        try {
          const member = {
            section,
            ...asJson(kind.define(Array.isArray(entries) ? value : [key, value], read)),
          };
          if (names.has(member.name))
            throw invalid(`declare ${kind.title} ${member.name}: it is declared twice; remove or rename one`);
          names.add(member.name);
          places.set(member, at);
          const rangeBytes = section === "policies" ? rangeBytesOf(member.spec as KubernetesPolicy) : 0;
          sized.push({ title: `${kind.title} ${member.name}`, bytes: bytesOf(member), rangeBytes, at });
        } catch (error) {
          throw isFabricError(error) ? placed(error, at) : error;
        }
      }
    }
    assertSetSize(data.set, sized, this.#host.isUpgraded());
    return { set: data.set, members: [...places.keys()], places };
  }

  /** Returns one change per member, and per leaving member that still exists. */
  async compare(members: readonly SetMember[], leaving: readonly SetMember[] = []): Promise<SetChange[]> {
    const read = this.#reader();
    const changes: SetChange[] = [];
    for (const [index, member] of [...members, ...leaving].entries()) {
      if (index % membersPerTurn === membersPerTurn - 1) await setImmediate();
      const kind = this.#kinds[member.section];
      const before = asJson((await read(member.section)).get(member.name));
      if (index < members.length)
        changes.push({ member, kind, before, action: actionOf(kind, before, member.spec) });
      else if (before) changes.push({ member, kind, before, action: "remove" });
    }
    return changes;
  }

  topicOf({ section, spec }: SetMember): Topic | undefined {
    return this.#kinds[section].topic?.(spec);
  }

  /** Returns undefined unless the token is a tenant's. @throws TENANT_NOT_FOUND */
  async scopeOf(rights: Rights): Promise<TenantSetRules | undefined> {
    return rights.tenant === undefined ? undefined : TenantSetRules.read(this.#host, rights, rights.tenant);
  }

  /** As `fillPools`. */
  fillPools({ members }: Declared, stored: readonly SetMember[]): Promise<ReadonlySet<SetMember>> {
    return fillPools(this.#host.fabric, members, stored);
  }

  /** @throws REGISTRY_PERMISSION_DENIED */
  authorize({ member, kind, before, action }: SetChange, rights: Rights, access: "read" | "write"): void {
    // No route returns such a secret, and a plan shows whether it was guessed.
    const needed = kind.secret?.isAlways && member.source && action !== "remove" ? "write" : access;
    if (action !== "remove")
      for (const [resource, name] of subjectsOf(kind, member.spec)) rights.assert(resource, name, needed);
    if (!before) return;
    for (const [resource, name] of subjectsOf(kind, before)) {
      // This name comes from the fabric and not from the request, so the refusal must not tell it.
      if (!rights.allows(resource, name, "read"))
        throw deniedUnnamed(rights.denied(resource, "", needed), kind);
      rights.assert(resource, name, needed);
    }
  }

  /** Adds a refusal to each change that the fabric would not accept. */
  async check(changes: readonly SetChange[], adopts = false): Promise<void> {
    const read = this.#reader();
    const after = once(async (section: Section) => {
      const now = await read(section);
      const specs = new Map([...now.keys()].map((name) => [name, now.get(name)]));
      for (const { member, action } of changes.filter((each) => each.member.section === section))
        if (action === "remove") specs.delete(member.name);
        else specs.set(member.name, member.spec);
      return [...specs.values()];
    });
    // A member that stays may refer to a network that goes.
    const losesNetwork = changes.some(
      ({ member, action }) => member.section === "networks" && action === "remove",
    );
    const isLeaving = (title: string, name: string) =>
      changes.some(
        ({ kind, member, action }) => action === "remove" && kind.title === title && member.name === name,
      );
    for (const change of changes) {
      const { kind, member, action } = change;
      try {
        if (isWritten(change) || (losesNetwork && action !== "remove"))
          await kind.check?.(member.spec, after as never, adopts, change.before);
        if (action === "remove" || action === "replace") await kind.checkRemoval?.(member.name, isLeaving);
      } catch (error) {
        if (!isFabricError(error) || error.code.startsWith("STORE_")) throw error;
        change.refusal ??= error;
      }
    }
  }

  /** Returns the plan as the client sees it, and its changes. @throws REGISTRY_PERMISSION_DENIED */
  async plan(
    { set, members, places }: Declared,
    context: {
      leaving: readonly SetMember[];
      /** Why the stored set seems to come from another file. No member is removed then. */
      otherFile: string | undefined;
      ownerOf: OwnerOf;
      adopts: boolean;
      rights: Rights;
      access: "read" | "write";
      /** The networks whose pools were drawn for this plan. The apply draws again, so the ID leaves them out. */
      drawn: ReadonlySet<SetMember>;
      /** For a set that does not exist yet: the number of sets that its tenant has. */
      setsOfTenant: number | undefined;
    },
  ): Promise<{ readonly plan: SetPlan; readonly changes: readonly SetChange[] }> {
    const { leaving, otherFile, ownerOf, adopts, rights, access, drawn, setsOfTenant } = context;
    const scope = await this.scopeOf(rights);
    const changes = await this.compare(members, leaving);
    followReplacedNetworks(changes);
    const at = ({ member }: SetChange, check: () => void) => {
      try {
        check();
      } catch (error) {
        throw isFabricError(error) ? placed(error, places.get(member)) : error;
      }
    };
    const taken = new Map<SetChange, string>();
    for (const change of changes) {
      if (scope) at(change, () => scope.authorize(change, access));
      else this.authorize(change, rights, access);
      if (otherFile && change.action === "remove") change.refusal = nameTaken(set, otherFile);
      const owner = ownerOf(change.member)?.set ?? (change.before && "");
      if (owner === undefined || owner === set) continue;
      if (scope && owner !== "" && !isSetOfTenant(owner, scope.record.name)) {
        change.refusal = keptByOperator(change);
        continue;
      }
      taken.set(change, owner);
      if (change.action === "keep") change.action = "adopt";
      if (!adopts) change.refusal = foreign(change, owner);
    }
    const [first] = changes;
    if (first && setsOfTenant !== undefined)
      scope?.refuseBeyond(first, `declare set "${set}"`, "sets", setsOfTenant + 1);
    scope?.checkQuotas(changes);
    await this.check(changes, adopts);
    const steps = changes.flatMap((change): PlanStep[] => {
      const { member, kind, action, refusal } = change;
      if (action === "keep" && !refusal) return [];
      const from = taken.get(change);
      const isSecret = member.source !== undefined || ownerOf(member)?.member.source !== undefined;
      return [
        {
          action: action === "keep" ? "change" : action,
          kind: kind.title,
          name: member.name,
          ...(from !== undefined && { from }),
          ...(isWritten(change) && contentOf(change, isSecret)),
          ...(refusal && { refusal: placed(refusal, places.get(member)).toJSON() }),
        },
      ];
    });
    // A step does not show the value of a secret or of a removed member, so the ID covers those in another way.
    const unseen = changes.map(({ member, kind, before, action }) => {
      if (action === "keep") return [];
      if (member.section === "keys") return this.#host.registry.kv(member.name)?.modifyIndex;
      return before && shownOf(kind, before, "(secret)");
    });
    const drawnNames = new Set([...drawn].map(({ name }) => name));
    const withDrawn = (kept: unknown) =>
      Array.isArray(kept) ? [...kept, "(drawn by the apply)"] : "(drawn by the apply)";
    const planned = steps.map((step) =>
      step.kind === this.#kinds.networks.title && drawnNames.has(step.name)
        ? { ...step, after: { ...step.after, pools: withDrawn(step.before?.["pools"]) } }
        : step,
    );
    const id = hash("sha256", JSON.stringify([set, planned, unseen.flat()])).slice(0, 12);
    const unchanged = changes.filter(({ action, refusal }) => action === "keep" && !refusal).length;
    const shown = (access === "read" ? planned : steps).map((step) =>
      step.action === "remove" && step.kind === this.#kinds.exports.title && isHiddenExport(step.name, rights)
        ? { ...step, name: hiddenName }
        : step,
    );
    return { plan: { set, id, steps: shown, unchanged }, changes };
  }

  /** Returns what the token may read and no other set has, as a declaration. @throws SET_LIMIT */
  async import(set: string, keyPrefix: string, ownerOf: OwnerOf, rights: Rights): Promise<ImportedSet> {
    const declaration: Record<string, unknown> = { set };
    const scope = await this.scopeOf(rights);
    let leftOut = 0;
    let bytes = 0;
    const bytesMax = this.#host.isUpgraded() ? setLimits.setBytesMax : setLimits.setEntriesBytesMax;
    for (const [section, kind] of this.#sections()) {
      const now = await kind.read();
      const entries: unknown[] = [];
      for (const name of now.keys()) {
        const spec = section !== "keys" || name.startsWith(keyPrefix) ? now.get(name) : undefined;
        if (!spec) continue;
        const subjects = scope ? (kind.subjects?.(spec) ?? []) : subjectsOf(kind, spec);
        if (!subjects.every(([resource, of]) => rights.allows(resource, of, "read"))) continue;
        if (scope && !scope.owns({ section, spec })) continue;
        if (section === "exports" && isHiddenExport(name, rights)) continue;
        const owner = ownerOf({ section, name });
        const entry = kind.declare ? kind.declare(spec, owner?.member.source) : spec;
        if (
          entry === undefined ||
          (owner && owner.set !== set) ||
          scope?.mayDeclare({ section, spec }) === false
        ) {
          leftOut++;
          continue;
        }
        entries.push(entry);
        bytes += bytesOf({ section, name, spec }) + 1;
        if (bytes > bytesMax)
          throw new FabricError(
            "SET_LIMIT",
            `import set "${set}": it would take more than the ${kibibytes(bytesMax)} that a set holds; select keys with --prefix`,
          );
      }
      if (entries.length > 0)
        declaration[section] =
          section === "keys" ? Object.fromEntries(entries as [string, unknown][]) : entries;
    }
    return { declaration, leftOut };
  }

  #sections() {
    return Object.entries(this.#kinds) as [Section, Kind][];
  }

  #reader() {
    return once((section: Section) => this.#kinds[section].read());
  }
}

function isWritten({ action }: SetChange): boolean {
  return action === "create" || action === "change" || action === "replace";
}

function actionOf(kind: Kind, before: object | undefined, after: object): SetChange["action"] {
  if (!before) return "create";
  if (isDeepStrictEqual(before, after)) return "keep";
  if (isDeepStrictEqual(shownOf(kind, before), shownOf(kind, after))) return "keep";
  return kind.replaces?.(before, after) ? "replace" : "change";
}

/** Only an apply replaces a network, so the servers' own passes over a set skip this. */
function followReplacedNetworks(changes: readonly SetChange[]): void {
  const replaced = changes.flatMap(({ member, action }) =>
    member.section === "networks" && action === "replace" ? member.name : [],
  );
  for (const change of changes) {
    const bound = change.action === "keep" ? change.kind.boundNetworks?.(change.member.spec) : undefined;
    if (bound?.some((name) => replaced.includes(name))) change.action = "change";
  }
}

/** `mask` takes the place of the kind's secret. */
function shownOf(kind: Kind, spec: object, mask?: string): Record<string, unknown> {
  const shown: Record<string, unknown> = asJson({ ...(kind.show?.(spec) ?? { ...spec, name: undefined }) });
  const field = kind.secret?.field;
  return mask && field && field in shown ? { ...shown, [field]: mask } : shown;
}

function contentOf(
  { kind, member, before }: SetChange,
  isFromFile: boolean,
): Pick<PlanStep, "before" | "after"> {
  const { field = "", isAlways = false } = kind.secret ?? {};
  const isHidden = isAlways || isFromFile;
  const isNew = before && !isDeepStrictEqual(Reflect.get(before, field), Reflect.get(member.spec, field));
  return {
    ...(before && { before: shownOf(kind, before, isHidden ? "(secret)" : undefined) }),
    after: shownOf(kind, member.spec, isHidden ? `(${isNew ? "new " : ""}secret)` : undefined),
  };
}

function subjectsOf(kind: Kind, spec: object) {
  return kind.subjects?.(spec) ?? ([["operator", ""]] as const);
}

/** An operator may change any export, but learns its name only with the right to read that service. */
function isHiddenExport(name: string, rights: Rights): boolean {
  return name !== "*" && !rights.allows("service", name, "read");
}

function deniedUnnamed({ code, message, details }: FabricError, { title }: Kind): FabricError {
  const text = message.replace(
    /(lacks permission '[^']*')/,
    `$1 on a ${title} that the apply would change or remove`,
  );
  return new FabricError(code, text, { details });
}

function bytesOf(member: SetMember): number {
  return Buffer.byteLength(JSON.stringify(member));
}

function foreign({ kind, member }: SetChange, owner: string): FabricError {
  const why = owner === "" ? "it exists and belongs to no set" : `it belongs to set "${owner}"`;
  return new FabricError(
    "SET_FOREIGN",
    `declare ${kind.title} ${member.name}: ${why}; take it over with --adopt`,
  );
}

function keptByOperator({ kind, member }: SetChange): FabricError {
  return new FabricError(
    "SET_FOREIGN",
    `declare ${kind.title} ${member.name}: it belongs to a set of the operator; choose another name`,
  );
}

function nameTaken(set: string, why: string): FabricError {
  return new FabricError(
    "SET_FOREIGN",
    `declare set "${set}": a set of this name exists, and ${why}; choose another name, or remove its members with --replace`,
  );
}

function placed(error: FabricError, at: readonly (string | number)[] | undefined): FabricError {
  return new FabricError(error.code, error.message, { details: { ...error.details, ...(at && { at }) } });
}

/** Drops undefined fields, so that a value equals its stored copy. */
function asJson<T>(value: T): T {
  return value === undefined ? value : JSON.parse(JSON.stringify(value));
}

function once<T>(compute: (section: Section) => T): (section: Section) => T {
  const known = new Map<Section, T>();
  return (section) => {
    const value = known.get(section) ?? compute(section);
    known.set(section, value);
    return value;
  };
}
