/**
 * Reads and removes the entries that tenants own, by the rows of ../ownership.ts. `tenant add` looks there for names that
 * are taken, `tenant rm` lists and removes them, and `tenant show` counts them. Keys are left out of the count, because the
 * registry knows their size.
 *
 * The order is that of a removal. Tokens go first, so that the tenant adds nothing meanwhile. Sets follow, so that they
 * restore nothing. Networks precede all data, so that a container that has just started stops the removal before data is lost.
 */
import {
  type QuotaName,
  type TenantNames,
  tenantOfKey,
  tenantOfName,
  tenantOfNetwork,
} from "../../../base/tenancy/index.ts";
import { failoversPrefix } from "../../../control/index.ts";
import {
  anonymousTokenId,
  bindingRulesOfTenants,
  eventKey,
  type Grants,
  heldNamesPrefix,
  historyKey,
  historyPrefix,
  serviceOfOwner,
  serviceOwner,
  tenantTemplate,
  tenantUses,
} from "../../../registry/index.ts";
import type { HoldingTitle } from "../ownership.ts";
import type { TenantSources } from "./sources.ts";

export interface Holding {
  readonly tenant: string;
  readonly name: string;
  readonly remove: Removal<void>;
}

/** Removes an entry, or names its keys in the store, which are deleted together with others. */
type Removal<Entry> =
  ((entry: Entry) => Promise<unknown> | undefined) | { keys(entry: Entry): readonly string[] };

export interface HoldingKind {
  readonly title: HoldingTitle;
  readonly quota?: QuotaName;
  readonly holdings: readonly Holding[];
}

const deletesPerTxnMax = 64;

/** Reads the holdings of these tenants, which need not exist yet. Cost: one pass over the table of each kind that is needed. */
export async function readHoldings(
  sources: TenantSources,
  tenants: TenantNames,
  isNeeded: (kind: Omit<HoldingKind, "holdings">) => boolean = () => true,
): Promise<readonly HoldingKind[]> {
  const { registry, writer, fabric, links, acl, issuer } = sources;
  const networks = await fabric.networks();
  const owners = new Map(networks.map((network) => [network.name, tenantOfNetwork(network)]));
  const byPrefix = (name: string) => tenantOfName(name, tenants);
  const ofGrants = ({ templates }: Grants) =>
    templates.find(({ template }) => template === tenantTemplate)?.name;
  const kind = async <Entry>(
    title: HoldingTitle,
    read: () => readonly Entry[] | Promise<readonly Entry[]>,
    describe: (entry: Entry) => readonly [tenant: string | undefined, name: string],
    remove: Removal<Entry>,
    quota?: QuotaName,
  ): Promise<HoldingKind> => {
    const about = { title, ...(quota && { quota }) };
    const holdings = (isNeeded(about) ? await read() : []).flatMap((entry) => {
      const [tenant, name] = describe(entry);
      return tenant !== undefined && tenants.has(tenant)
        ? {
            tenant,
            name,
            remove: typeof remove === "function" ? () => remove(entry) : { keys: () => remove.keys(entry) },
          }
        : [];
    });
    return { ...about, holdings };
  };
  return Promise.all([
    kind(
      "binding rule",
      () => bindingRulesOfTenants(registry.acl, tenants),
      ([tenant, { id }]) => [tenant, id],
      ([, rule]) => acl?.writer.bindingRules.delete(rule),
    ),
    kind(
      "token",
      () => registry.acl.tokens.list().filter(({ id }) => id !== anonymousTokenId),
      (token) => [tenantUses(token, registry.acl)[0]?.name, token.id],
      (token) => acl?.writer.deleteToken(token),
    ),
    kind(
      "join token",
      () => issuer.tokens.list(),
      ({ tenant, id }) => [tenant, id],
      ({ id }) => issuer.tokens.remove(id),
    ),
    // A machine that was forgotten, or has not connected yet, could otherwise join a later tenant of this name.
    kind(
      "node certificate",
      () => issuer.nodesOfTenants(),
      ({ tenant, node }) => [tenant, node],
      ({ node }) => issuer.revoke(node),
    ),
    kind(
      "role",
      () => registry.acl.roles.list(),
      (role) => [ofGrants(role), role.name],
      (role) => acl?.writer.roles.delete(role),
    ),
    kind(
      "set",
      () => sources.sets()?.list() ?? [],
      ({ name }) => [byPrefix(name), name],
      ({ name }) => sources.sets()?.release(name),
      "sets",
    ),
    kind(
      "peer",
      () => sources.peers().then((directory) => directory.specs()),
      ({ network, name }) => [owners.get(network) ?? byPrefix(name), name],
      async ({ name }) => (await sources.peers()).undeclare(name),
      "peers",
    ),
    kind(
      "policy",
      () => registry.networkPolicies().map(({ metadata: { namespace = "", name } }) => ({ namespace, name })),
      ({ namespace, name }) => [owners.get(namespace), `${namespace}/${name}`],
      async ({ namespace, name }) => (await sources.policies()).removePolicy(namespace, name),
      "policies",
    ),
    kind(
      "network",
      () => networks,
      ({ name }) => [owners.get(name), name],
      ({ name }) => fabric.deleteNetwork(name, { force: false }),
    ),
    kind(
      "export",
      () => links.exports(),
      ({ service }) => [byPrefix(service), service],
      ({ service }) => links.removeExports([service]),
    ),
    kind(
      "session",
      () => registry.sessions(),
      ({ tenant, id }) => [tenant, id],
      ({ id }) => writer.endSession(id),
      "sessions",
    ),
    kind(
      "query",
      () => registry.queries(),
      ({ name }) => [byPrefix(name), name],
      ({ id }) => writer.deleteQuery(id),
      "queries",
    ),
    kind(
      "service instance",
      () => [...registry.serviceNames().keys()].filter(byPrefix).flatMap((name) => registry.service(name)),
      ({ service: { name, node } }) => [byPrefix(name), `${name} on ${node}`],
      ({ service: { node, id } }) => writer.deregisterService(node, id),
      "services",
    ),
    // The record of a released address names the tenant, so this must precede its end.
    kind(
      "public address",
      () => sources.publicAddresses.owners(serviceOwner("")).flatMap((owner) => serviceOfOwner(owner) ?? []),
      (service) => [byPrefix(service), service],
      (service) => sources.publicAddresses.release(serviceOwner(service)),
    ),
    kind(
      "event",
      () => registry.events(),
      ({ name }) => [byPrefix(name), name],
      { keys: ({ id }) => [eventKey(id)] },
    ),
    kind(
      "history of a deleted key",
      () => [...registry.history.keys()].filter((key) => tenantOfKey(key, tenants) && !registry.kv(key)),
      (key) => [tenantOfKey(key, tenants), key],
      { keys: (key) => registry.history.names(key).map((name) => historyKey(key, name)) },
    ),
    kind(
      "history rule",
      () => registry.history.rules(),
      ({ prefix }) => [tenantOfKey(prefix, tenants), prefix],
      ({ prefix }) => writer.deleteHistoryRule(prefix),
    ),
  ]);
}

/** Returns the steps that remove the kinds in their order. */
export function* removalSteps(
  { store }: TenantSources,
  kinds: readonly HoldingKind[],
): Generator<() => unknown> {
  for (const { holdings } of kinds) {
    const keys: string[] = [];
    for (const { remove } of holdings)
      if (typeof remove === "function") yield remove;
      else keys.push(...remove.keys());
    for (let at = 0; at < keys.length; at += deletesPerTxnMax) {
      const part = keys.slice(at, at + deletesPerTxnMax);
      yield () => store.txn({ success: part.map((key) => ({ op: "delete", key })) });
    }
  }
}

/** Also deletes the records that outlast keys and services: history, failover policies and held names. */
export async function removeKeys({ writer, store }: TenantSources, tenant: string): Promise<void> {
  await writer.kvDeleteTree(`${tenant}/`);
  const remains = [
    `${historyPrefix}${tenant}/`,
    `${failoversPrefix}${tenant}-`,
    `${heldNamesPrefix}${tenant}/`,
  ];
  await store.txn({ success: remains.map((prefix) => ({ op: "deletePrefix", prefix })) });
}
