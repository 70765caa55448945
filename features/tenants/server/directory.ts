/**
 * Adds, changes and removes tenants.
 *
 * Always holds: a tenant's record is written before anything that it owns, and deleted after it. A server that dies in
 * between therefore leaves a tenant that `tenant show` can explain, and that `tenant rm` can finish. Entries are found by the
 * tenant's name, so each deletion first checks that the name still has the same owner: this server may have stalled meanwhile.
 */
import { FabricError } from "../../../base/errors/index.ts";
import {
  knownTenant,
  type TenantRecord,
  tenantLabel,
  tenantNameGrammar,
  tenantOfNetwork,
  tenantOfNetworkName,
  tenantsPrefix,
} from "../../../base/tenancy/index.ts";
import { count, shellWord, someOf } from "../../../base/text/index.ts";
import type { NetworkSpec } from "../../../ipam/index.ts";
import { namesTenant } from "../../../policy/index.ts";
import {
  keptRightsRefusal,
  noGrants,
  type Rights,
  rulesBesideComputedRole,
  rulesThatCompute,
  tenantsOfMember,
  tenantTemplate,
  tenantUses,
  tokensWithRightsOn,
} from "../../../registry/index.ts";
import { putRecord } from "../../../store/index.ts";
import type { HoldingTitle } from "../ownership.ts";
import type { Holdings, NewTenant, QuotaChanges, Tenant } from "../shapes.ts";
import { type HoldingKind, readHoldings, removalSteps, removeKeys } from "./holdings.ts";
import { machinesOf, overviewOf } from "./overview.ts";
import type { TenantSources } from "./sources.ts";

/** Their prefixes begin names and IDs that Heddle or Consul's clients use themselves. */
const reservedNames = ["consul", "default", "heddle", "policy", "skydns"];
/** The holdings by which somebody acts as the tenant, or reaches it from outside. */
const admitting: readonly HoldingTitle[] = ["binding rule", "token", "join token", "role", "peer", "export"];
const namesShownMax = 100;

export interface TenantSpec {
  readonly name: string;
  readonly quotas?: TenantRecord["quotas"];
  /** Hands existing entries with the tenant's prefix to it. */
  readonly adopt?: boolean;
}

export class TenantDirectory {
  readonly #sources: TenantSources;

  constructor(sources: TenantSources) {
    this.#sources = sources;
  }

  /** Returns all tenants, or only the named one, sorted by name. @throws STORE_UNAVAILABLE */
  async list(only?: string, rights?: Rights): Promise<readonly Tenant[]> {
    const { registry } = this.#sources;
    await registry.barrier();
    const records = [...registry.acl.tenants.values()].filter(
      ({ name }) => only === undefined || name === only,
    );
    return overviewOf(
      this.#sources,
      records.toSorted((a, b) => (a.name < b.name ? -1 : 1)),
      rights,
    );
  }

  /** @throws TENANT_NOT_FOUND */
  async show(name: string, rights?: Rights): Promise<Tenant> {
    const [tenant] = await overviewOf(this.#sources, [await this.#known("show", name)], rights);
    return tenant as Tenant;
  }

  /** Creates the tenant with a network and a token, or nothing. @throws as `create`, and the errors of a network */
  async add(spec: TenantSpec, network: Omit<NetworkSpec, "name">): Promise<NewTenant> {
    const { fabric, httpsPort } = this.#sources;
    const { name } = spec;
    const acl = await this.create(spec);
    const createdAtMs = this.#createdAtMs(name);
    const labels = { ...network.labels, [tenantLabel]: name };
    try {
      // After the loss of a store, the nodes have brought the network back without its tenant.
      const exists = (await fabric.networks()).some(
        (each) => each.name === name && tenantOfNetwork(each) === name,
      );
      if (!exists) await fabric.createNetwork({ ...network, name, labels });
    } catch (error) {
      await this.#forget(name, createdAtMs);
      throw error;
    }
    const { id, secret } = await acl.writer.createToken({
      ...noGrants,
      templates: [{ template: tenantTemplate, name, datacenters: [] }],
      roles: [],
      local: false,
      description: `Token of tenant ${name}`,
    });
    return { ...(await this.show(name)), token: { accessor: id, secret }, ...(httpsPort && { httpsPort }) };
  }

  /** Writes only the record. @throws as `check` */
  async create(spec: TenantSpec) {
    const { store, registry, clock, admit } = this.#sources;
    const { name, quotas = {} } = spec;
    const acl = await this.check(spec);
    // Without an adoption, the check has found that nothing has the name.
    const kinds = spec.adopt ? await readHoldings(this.#sources, new Set([name])) : [];
    const found = kinds.filter(({ holdings }) => holdings.length > 0);
    // Only an earlier tenant of this name can have left a network, a token or a role, as in a backup that was restored.
    const hadTenant =
      found.some(({ title }) => title === "token" || title === "role") ||
      registry.tenancy.lost.includes(name);
    await this.#removeAll(
      name,
      undefined,
      found.filter(
        ({ title }) => title === "history of a deleted key" || (hadTenant && admitting.includes(title)),
      ),
    );
    const key = tenantsPrefix + name;
    const record: TenantRecord = { name, createdAtMs: clock.wallMs(), quotas };
    const { succeeded, revision } = await store.txn({
      compare: [{ key, exists: false }, ...(await admit(additionOf(name)))],
      success: [putRecord(key, record)],
    });
    if (!succeeded) {
      await admit(additionOf(name));
      throw exists(name);
    }
    await registry.applied(revision);
    return acl;
  }

  /** Returns the fabric's ACLs if the tenant can be added. @throws TENANT_INVALID, TENANT_EXISTS, TENANT_NAMES_TAKEN */
  async check({ name, adopt }: TenantSpec) {
    const { registry, acl } = this.#sources;
    const action = additionOf(name);
    const invalid = (why: string) => new FabricError("TENANT_INVALID", `${action}: ${why}`);
    if (!tenantNameGrammar.test(name))
      throw invalid(
        "use up to 31 lower-case letters and digits, beginning with a letter; a hyphen would end its prefix",
      );
    if (reservedNames.includes(name)) throw invalid("the name is reserved; choose another");
    if (acl?.defaultPolicy !== "deny")
      throw invalid(
        "clients without a token may change everything; set `acl: deny` on the servers, as `heddle init` does",
      );
    await registry.barrier();
    if (registry.acl.tenants.has(name)) throw exists(name);
    await this.#sources.admit(action);
    const taken = adopt ? [] : await this.#holdings(name);
    const readers = adopt ? [] : tokensWithRightsOn(name, registry.acl).map(({ id }) => id);
    const policies = (adopt ? [] : registry.networkPolicies())
      .filter((policy) => !policy.origin && namesTenant(policy, name))
      .map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
    const rules = adopt ? [] : rulesThatCompute(name, registry.acl).map(({ id }) => id);
    const declared = adopt ? [] : await this.#declaredFor(name);
    if (taken.length + readers.length + policies.length + rules.length + declared.length === 0) return acl;
    const listed = taken
      .map(({ kind, count: n, names }) => `${count(n, kind)} (${someOf(names, 2, n)})`)
      .join(", ");
    const causes = [
      ...(taken.length > 0 ? [`it would own what exists already: ${listed}`] : []),
      ...(readers.length > 0
        ? [`${count(readers.length, "ACL token")} (${someOf(readers, 2)}) would keep rights on its names`]
        : []),
      ...(rules.length > 0
        ? [`${count(rules.length, "binding rule")} (${someOf(rules, 2)}) would admit logins`]
        : []),
      ...(policies.length > 0
        ? [
            `${count(policies.length, "policy", "policies")} (${someOf(policies, 2)}) would admit its containers`,
          ]
        : []),
      ...(declared.length > 0 ? [`it would get what sets declare for its names: ${someOf(declared)}`] : []),
    ];
    throw new FabricError(
      "TENANT_NAMES_TAKEN",
      `${action}: ${causes.join(", and ")}; choose another name, or confirm with --adopt`,
      { details: { taken, tokens: readers.slice(0, namesShownMax) } },
    );
  }

  /** `null` returns a quota to its default. A quota below the use removes nothing. @throws TENANT_NOT_FOUND, REGISTRY_CONTENDED */
  async update(name: string, changes: QuotaChanges): Promise<Tenant> {
    const { store, registry } = this.#sources;
    await this.#known("update", name);
    const key = tenantsPrefix + name;
    const record = knownTenant("update tenant", name, registry.acl.tenants);
    const quotas = Object.entries({ ...record.quotas, ...changes }).filter(([, max]) => max !== null);
    const { succeeded, revision } = await store.txn({
      compare: [{ key, modRevision: registry.acl.revisionOf(key) }],
      success: [putRecord(key, { ...record, quotas: Object.fromEntries(quotas) })],
    });
    if (!succeeded)
      throw new FabricError(
        "REGISTRY_CONTENDED",
        `update tenant ${name}: it was changed concurrently; repeat the command`,
      );
    await registry.applied(revision);
    return this.show(name);
  }

  /** Returns what `remove` would remove, and then what prevents it. @throws TENANT_NOT_FOUND */
  async inventory(name: string): Promise<Holdings> {
    await this.#known("remove", name);
    const machines = machinesOf(this.#sources, name).map((machine) => machine.name);
    const fix = "run `heddle node leave` on each, or `heddle node revoke` and `heddle node forget` here";
    const inUse = obstacle("machine", machines, `it has ${listOf(machines, "machine")}; ${fix}`);
    const { acl } = this.#sources.registry;
    for (const role of acl.roles.list().filter((each) => tenantUses(each, acl)[0]?.name === name))
      for (const rule of rulesBesideComputedRole(role, acl))
        inUse.push(...obstacle("shared binding rule", [rule.id], keptRightsRefusal(name, rule)));
    for (const network of await this.#sources.fabric.networks())
      if (tenantOfNetwork(network) === name) inUse.push(...(await this.#usersOf(network.name)));
    return [...(await this.#holdings(name)), ...inUse];
  }

  /** Returns what `remove` would remove. @throws TENANT_NOT_FOUND, TENANT_IN_USE */
  async planRemoval(name: string): Promise<Holdings> {
    const holdings = await this.inventory(name);
    const refusal = holdings.find((each) => each.refusal)?.refusal;
    if (refusal) throw new FabricError("TENANT_IN_USE", `remove tenant ${name}: ${refusal}`);
    return holdings;
  }

  /** Can be repeated after a failure. @throws as planRemoval; IPAM_NETWORK_IN_USE while addresses are in quarantine */
  async remove(name: string): Promise<Holdings> {
    await this.#known("remove", name);
    const createdAtMs = this.#createdAtMs(name);
    const removed = await this.planRemoval(name);
    // The second pass finds what requests have added while the first one deleted their tokens.
    for (let pass = 0; pass < 2; pass++)
      await this.#removeAll(name, createdAtMs, await readHoldings(this.#sources, new Set([name])));
    await this.#assertSame(name, createdAtMs);
    await removeKeys(this.#sources, name);
    await this.#forget(name, createdAtMs);
    return removed;
  }

  /** Returns the members of sets that a new tenant would get. There are none if a set declares the tenant, and so means this one. */
  async #declaredFor(name: string): Promise<string[]> {
    const { registry, sets } = this.#sources;
    const members = [...((await sets()?.read()) ?? [])].flatMap(([set, stored]) =>
      stored.members.map((member) => ({ set, ...member })),
    );
    if (members.some((member) => member.section === "tenants" && member.name === name)) return [];
    const tenants = new Set([name]);
    const existing = new Set(registry.tenancy.networks.map((network) => network.name));
    const ofNetwork = (network: string) =>
      existing.has(network) ? undefined : tenantOfNetworkName(network, tenants);
    return members
      .filter((member) => tenantsOfMember(member, tenants, ofNetwork).includes(name))
      .map((member) => `${member.name} in ${member.section} of set ${member.set}`);
  }

  async #usersOf(network: string): Promise<Holdings> {
    const { containers, unobserved } = await this.#sources.addresses.containers({ network });
    const running = containers
      .filter(({ container }) => container?.runtime !== "peer")
      .map(({ container, addresses, node }) => `${container?.name ?? addresses[0]} on ${node}`);
    return [
      ...obstacle(
        "container",
        running,
        `network ${network} has ${listOf(running, "container")}; remove the containers first`,
      ),
      ...unobserved.flatMap(({ node, reason }) =>
        obstacle("silent node", [node], `node ${node} holds addresses of network ${network}, and ${reason}`),
      ),
    ];
  }

  async #holdings(name: string): Promise<Holdings> {
    const kinds = await readHoldings(this.#sources, new Set([name]));
    return [
      ...kinds.map(({ title, holdings }) => ({
        kind: title,
        names: holdings.map((holding) => holding.name),
      })),
      { kind: "key", names: this.#sources.registry.kvKeys(`${name}/`) },
    ]
      .filter(({ names }) => names.length > 0)
      .map(({ kind, names }) => ({ kind, count: names.length, names: names.slice(0, namesShownMax) }));
  }

  async #known(verb: string, name: string): Promise<TenantRecord> {
    const { registry } = this.#sources;
    await registry.barrier();
    // A lost tenant can be removed, but has no record to show or change.
    return knownTenant(
      `${verb} tenant`,
      name,
      verb === "remove" ? registry.tenancy.tenants : registry.acl.tenants,
    );
  }

  /** Undefined without a record, as for a lost tenant. */
  #createdAtMs(name: string): number | undefined {
    return this.#sources.registry.acl.tenants.get(name)?.createdAtMs;
  }

  /** @throws REGISTRY_CONTENDED */
  async #assertSame(name: string, createdAtMs: number | undefined): Promise<void> {
    await this.#sources.registry.barrier();
    if (this.#createdAtMs(name) !== createdAtMs) throw changedMeanwhile(name);
  }

  async #removeAll(
    name: string,
    createdAtMs: number | undefined,
    kinds: readonly HoldingKind[],
  ): Promise<void> {
    for (const step of removalSteps(this.#sources, kinds)) {
      await this.#assertSame(name, createdAtMs);
      await step();
    }
  }

  async #forget(name: string, createdAtMs: number | undefined): Promise<void> {
    const { store, registry } = this.#sources;
    await this.#assertSame(name, createdAtMs);
    if (createdAtMs === undefined) return;
    const key = tenantsPrefix + name;
    const { succeeded, revision } = await store.txn({
      compare: [{ key, modRevision: registry.acl.revisionOf(key) }],
      success: [{ op: "delete", key }],
    });
    if (!succeeded) throw changedMeanwhile(name);
    await registry.applied(revision);
  }
}

function changedMeanwhile(name: string): FabricError {
  return new FabricError(
    "REGISTRY_CONTENDED",
    `change tenant ${name}: another request has added, changed or removed it meanwhile; see \`heddle tenant ls\``,
  );
}

function obstacle(kind: string, names: readonly string[], refusal: string): Holdings {
  return names.length > 0
    ? [{ kind, count: names.length, names: names.slice(0, namesShownMax), refusal }]
    : [];
}

function listOf(names: readonly string[], kind: string): string {
  return `${count(names.length, kind)}: ${someOf(names)}`;
}

function additionOf(name: string): string {
  return `add tenant ${JSON.stringify(name.slice(0, 64))}`;
}

function exists(name: string): FabricError {
  return new FabricError(
    "TENANT_EXISTS",
    `add tenant ${name}: it exists already; see \`heddle tenant show ${shellWord(name)}\``,
  );
}
