/**
 * Checks a tenant's declarations. For policies and peers, this replaces the operator's right. Each refusal follows from the
 * entry alone, so it is the same whether or not another tenant has an entry of that name.
 */
import { FabricError, isFabricError } from "../../../base/errors/index.ts";
import {
  assertQuota,
  knownTenant,
  nameInTenant,
  type QuotaName,
  type Tenancy,
  type TenantRecord,
  TenantView,
} from "../../../base/tenancy/index.ts";
import { assertPolicyOfTenant, type KubernetesPolicy } from "../../../policy/index.ts";
import {
  assertServiceOfTenant,
  type Rights,
  ServiceQuotas,
  type ServiceRecord,
  storedBytes,
} from "../../../registry/index.ts";
import type { PeerSpec } from "../../peers/peer.ts";
import { assertPeerOfTenant } from "../../peers/server/tenant-peers.ts";
import type { DeclarationHost } from "./kind.ts";
import type { SetChange, SetMember } from "./member.ts";
import { type Service, serviceRecordOf } from "./registry-kinds.ts";

type Member = Pick<SetMember, "section" | "spec">;
type Key = { readonly name: string; readonly value: string | { readonly base64: string } };

const sections: readonly string[] = ["keys", "services", "queries", "policies", "peers"];

export function isTenantSection(section: string): boolean {
  return sections.includes(section);
}

export function isSetOfTenant(set: string, tenant: string): boolean {
  return set.startsWith(`${tenant}-`);
}

/** @throws REGISTRY_PERMISSION_DENIED */
export function assertDeclarationOfTenant(
  tenant: string,
  { set, ...content }: { readonly set: string },
): void {
  if (!isSetOfTenant(set, tenant)) throw denied(tenant, `declare set "${set}"`, withPrefix(tenant, set));
  const other = Object.keys(content).find((section) => section !== "$schema" && !isTenantSection(section));
  if (other !== undefined)
    throw denied(tenant, `declare ${other}`, `declares only ${sections.join(", ")}; remove the section`, [
      other,
    ]);
}

export function setOfOperator(tenant: string, set: string): FabricError {
  return denied(tenant, `change set "${set}"`, "leaves this set to the operator; choose another name");
}

export class TenantSetRules {
  readonly record: TenantRecord;
  readonly #host: DeclarationHost;
  readonly #rights: Rights;
  readonly #networks: TenantView;
  readonly #peers: readonly PeerSpec[];

  /** @throws TENANT_NOT_FOUND */
  static async read(host: DeclarationHost, rights: Rights, tenant: string): Promise<TenantSetRules> {
    const networks = TenantView.among(await host.fabric.networks(), tenant);
    return new TenantSetRules(host, rights, networks, await host.peers.specs());
  }

  private constructor(
    host: DeclarationHost,
    rights: Rights,
    networks: TenantView,
    peers: readonly PeerSpec[],
  ) {
    this.record = knownTenant("plan a set", networks.tenant, host.registry.acl.tenants);
    this.#host = host;
    this.#rights = rights;
    this.#networks = networks;
    this.#peers = peers;
  }

  /** Further policies of a token can share the operator's keys, services and queries, but not for a set. */
  owns({ section, spec }: Member): boolean {
    const { name = "", network, metadata } = spec as Partial<PeerSpec & KubernetesPolicy>;
    const { tenant } = this.#networks;
    if (section === "policies" || section === "peers")
      return this.#networks.owns(network ?? metadata?.namespace);
    return (
      isTenantSection(section) && name.toLowerCase().startsWith(tenant + (section === "keys" ? "/" : "-"))
    );
  }

  /** @throws REGISTRY_PERMISSION_DENIED, and the errors of the single commands */
  authorize({ member, kind, before, action }: SetChange, access: "read" | "write"): void {
    if (!kind.subjects) this.#rights.assertOwn("operator", "", access);
    if (action !== "remove") this.#assertDeclarable(member);
    if (before && !this.owns({ section: member.section, spec: before })) {
      const why = "leaves it to the operator; choose another name for it or for the set";
      throw denied(this.record.name, `change a ${kind.title}`, why);
    }
    // Further policies of the token can deny a part of the prefix.
    for (const spec of [...(action === "remove" ? [] : [member.spec]), ...(before ? [before] : [])])
      for (const [resource, name] of kind.subjects?.(spec) ?? [])
        if (resource !== "node") this.#rights.assert(resource, name, access);
  }

  mayDeclare(member: Member): boolean {
    try {
      this.#assertDeclarable(member);
      return true;
    } catch (error) {
      if (!isFabricError(error)) throw error;
      return false;
    }
  }

  /** Adds a refusal to each change beyond a quota. */
  checkQuotas(changes: readonly SetChange[]): void {
    const isOfService = ({ member }: SetChange) => member.section === "services";
    this.#checkServices(changes.filter(isOfService));
    this.#checkCounts(changes.filter((change) => !isOfService(change)));
  }

  #checkServices(changes: readonly SetChange[]): void {
    const { true: removals = [], false: others = [] } = Object.groupBy(
      changes,
      ({ action }) => `${action === "remove"}` as const,
    );
    const quotas = new ServiceQuotas(
      this.#host.registry,
      removals.map(({ before }) => before as Service),
    );
    for (const change of others) refuseIfThrown(change, () => quotas.take(recordOf(change.member)));
  }

  #checkCounts(changes: readonly SetChange[]): void {
    const { registry } = this.#host;
    const owned = (section: Member["section"], specs: readonly object[]) =>
      specs.filter((spec) => this.owns({ section, spec })).length;
    const used: Partial<Record<QuotaName, number>> = {
      keyBytes: registry.kvUse.bytesIn(this.record.name),
      queries: owned("queries", registry.queries()),
      policies: owned("policies", registry.networkPolicies()),
      peers: owned("peers", this.#peers),
    };
    const quotaOf = ({ member: { section } }: SetChange) =>
      (section === "keys" ? "keyBytes" : section) as QuotaName;
    const sizeOf = (change: SetChange, spec: object | undefined) =>
      spec === undefined ? 0 : quotaOf(change) === "keyBytes" ? bytesOf(spec as Key) : 1;
    // Keys are removed last, and their writer checks the quota too. So only other removals make room.
    for (const change of changes)
      if (change.action === "remove" && quotaOf(change) !== "keyBytes")
        used[quotaOf(change)] = (used[quotaOf(change)] ?? 0) - 1;
    for (const change of changes.filter(({ action }) => action !== "remove")) {
      const { kind, member, before } = change;
      const growth = sizeOf(change, member.spec) - sizeOf(change, before);
      const needed = (used[quotaOf(change)] ?? 0) + growth;
      used[quotaOf(change)] = needed;
      if (growth > 0)
        this.refuseBeyond(change, `declare ${kind.title} ${member.name}`, quotaOf(change), needed);
    }
  }

  refuseBeyond(change: SetChange, action: string, quota: QuotaName, needed: number): void {
    refuseIfThrown(change, () => assertQuota(action, this.record, quota, needed));
  }

  #assertDeclarable(member: Member): void {
    const { section, spec } = member;
    if (section === "policies") assertPolicyOfTenant(spec as KubernetesPolicy, this.#networks);
    else if (section === "peers") assertPeerOfTenant(spec as PeerSpec, this.#networks, this.#peers);
    else if (!this.owns(member)) {
      const resource = section === "keys" ? "key" : section === "queries" ? "query" : "service";
      throw this.#rights.denied(resource, (spec as Key).name, "write");
    }
    if (section === "services")
      assertDeclaredService(recordOf(member), this.record.name, this.#host.registry.tenancy);
  }
}

/** All tenants share the node `external`, on which an ID is unique. */
function assertDeclaredService(service: ServiceRecord, tenant: string, tenancy: Tenancy): void {
  const refuse = (why: string) => denied(tenant, `declare service "${service.name}"`, why);
  if (service.node !== "external") throw refuse("uses only the default node; omit `node`");
  if (tenancy.ofName(service.id) !== tenant) throw refuse(withPrefix(tenant, service.id, "IDs"));
  assertServiceOfTenant(service, tenant, tenancy);
}

/** Records what the check throws as the change's refusal. */
function refuseIfThrown(change: SetChange, check: () => void): void {
  try {
    check();
  } catch (error) {
    if (!isFabricError(error)) throw error;
    change.refusal ??= error;
  }
}

function recordOf({ spec }: Member): ServiceRecord {
  return serviceRecordOf(spec as Service);
}

function bytesOf({ name: key, value }: Key): number {
  const bytes = typeof value === "string" ? Buffer.from(value) : Buffer.from(value.base64, "base64");
  return storedBytes({ key, value: bytes });
}

function withPrefix(tenant: string, name: string, noun = "names"): string {
  return `uses ${noun} that begin with "${tenant}-", such as ${JSON.stringify(nameInTenant(tenant, name))}`;
}

function denied(tenant: string, action: string, why: string, at?: readonly string[]): FabricError {
  return new FabricError("REGISTRY_PERMISSION_DENIED", `${action}: tenant ${tenant} ${why}`, {
    details: { tenant, ...(at && { at }) },
  });
}
