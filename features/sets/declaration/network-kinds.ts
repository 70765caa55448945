/** The kinds of members that need the right `operator`: networks, policies, peers, BGP peers, routes and exports. */
import { isDeepStrictEqual } from "node:util";
import { FabricError } from "../../../base/errors/index.ts";
import { tenantOfNetwork } from "../../../base/tenancy/index.ts";
import { count, someOf } from "../../../base/text/index.ts";
import { assertNoDuplicate, type BgpPeer, defineBgpPeer } from "../../../bgp/index.ts";
import { exportedName } from "../../../control/index.ts";
import { checkPlan, type NetworkRecord } from "../../../ipam/index.ts";
import { assertNetworksExist, type KubernetesPolicy, plainPolicy } from "../../../policy/index.ts";
import {
  assertOwnerLimits,
  assertPolicyCount,
  assertPolicySize,
  fabricNodeName,
} from "../../../registry/index.ts";
import type { PeerSpec } from "../../peers/peer.ts";
import { assertFitsGateway } from "../../peers/server/peer-records.ts";
import type { RouteSpec } from "../../routes/route.ts";
import { byName, type DeclarationHost, type Kind, secretOf, withoutEmpty } from "./kind.ts";
import { declaredNetwork } from "./network-pools.ts";
import type { Entry } from "./schema.ts";

type Network = Omit<NetworkRecord, "createdAtMs" | "generation">;

export function networkKind(host: DeclarationHost): Kind<Entry<"networks">, Network> {
  const { fabric, addresses } = host;
  const specOf = ({ createdAtMs: _, generation: __, labels = {}, ...rest }: NetworkRecord): Network => ({
    ...rest,
    ...(Object.keys(labels).length > 0 && { labels }),
  });
  const recordOf = (spec: Network): NetworkRecord => ({ ...spec, createdAtMs: 0 });
  const changeable = [
    "labels",
    "pools",
    "separate",
    "docker",
    "swarm",
    "routedClients",
    "deny",
    "allow",
    "allowMetadata",
  ];
  const fixedPart = (spec: Network) =>
    Object.fromEntries(Object.entries(spec).filter(([key]) => !changeable.includes(key)));
  return {
    title: "network",
    define: (entry) => ({ name: entry.name, spec: specOf(declaredNetwork(entry)) }),
    read: async () => byName((await fabric.networks()).map(specOf), ({ name }) => name),
    // An added pool is stored last, wherever the file has it.
    show: ({ name: _, pools, ...rest }) => ({
      pools: pools.toSorted((a, b) => (a.cidr < b.cidr ? -1 : 1)),
      ...rest,
    }),
    async check(spec, after) {
      const others = (await after<Network>("networks")).filter(({ name }) => name !== spec.name);
      checkPlan(recordOf(spec), others.map(recordOf));
      const tenant = tenantOfNetwork(spec);
      if (tenant !== undefined && !(await after<Network>("tenants")).some(({ name }) => name === tenant))
        throw new FabricError(
          "TENANT_NOT_FOUND",
          `declare network "${spec.name}": there is no tenant "${tenant}"; add it to the section tenants`,
        );
      host.assertNoServiceRange(recordOf(spec));
      await fabric.assertSuitsSwarms(`declare network "${spec.name}"`, spec);
    },
    async checkRemoval(name) {
      const refuse = (why: string) =>
        new FabricError("IPAM_NETWORK_IN_USE", `delete network "${name}": ${why}`);
      const { containers, unobserved } = await addresses.containers({ network: name });
      const peer = containers.find(({ container }) => container?.runtime === "peer")?.container;
      if (peer)
        throw refuse(`it has peers, such as ${peer.name}; remove them first, with an apply of their own`);
      const nodes = someOf([...new Set(containers.map(({ node }) => node))]);
      if (containers.length > 0)
        throw refuse(`it is in use by ${count(containers.length, "container")} on ${nodes}; stop them first`);
      const [silent] = unobserved;
      if (silent) throw refuse(`node ${silent.node} holds addresses of it, and ${silent.reason}`);
      if ((await fabric.poolUse(name)).some(({ quarantined }) => quarantined !== "0"))
        throw refuse("addresses of stopped containers are in quarantine; wait until it ends");
    },
    replaces: (before, after) =>
      !isDeepStrictEqual(fixedPart(before), fixedPart(after)) ||
      before.pools.some((pool) => !after.pools.some((other) => isDeepStrictEqual(pool, other))),
    put(spec, before) {
      if (!before) return fabric.createNetwork(spec);
      const removed = Object.fromEntries(Object.keys(before.labels ?? {}).map((label) => [label, null]));
      const { name, labels, pools, separate = null, routedClients = null } = spec;
      return fabric.updateNetwork(name, {
        labels: { ...removed, ...labels },
        pools,
        separate,
        docker: spec.docker ?? false,
        swarm: spec.swarm ?? false,
        routedClients,
        deny: spec.deny ?? [],
        removeDeny: (before.deny ?? []).filter((range) => !spec.deny?.includes(range)),
        allow: spec.allow ?? [],
        removeAllow: (before.allow ?? []).filter((range) => !spec.allow?.includes(range)),
        allowMetadata: spec.allowMetadata ?? false,
      });
    },
    remove: ({ name }) => fabric.deleteNetwork(name, { force: false }),
    declare: (spec) => (spec.deleting ? undefined : spec),
  };
}

export function policyKind(host: DeclarationHost): Kind<Entry<"policies">, KubernetesPolicy> {
  const { policies } = host;
  const nameOf = ({ metadata }: KubernetesPolicy) => `${metadata.namespace}/${metadata.name}`;
  const stored = async () => (await policies.policies()).filter(({ origin }) => !origin);
  /** By the policies after an apply, and by owner. A plan checks each policy against the same list. */
  const limitChecks = new WeakMap<object, Map<string | undefined, Promise<void>>>();
  const namedNetworks = new WeakMap<object, ReadonlyMap<string, Network>>();
  return {
    title: "policy",
    define(entry) {
      const spec = plainPolicy(entry);
      assertPolicySize(spec);
      return { name: nameOf(spec), spec };
    },
    read: async () =>
      byName(
        (await stored()).map((policy) => plainPolicy(policy)),
        nameOf,
      ),
    topic: () => ({ kind: "networkPolicies" }),
    show: ({ metadata: { annotations }, spec }) => ({ annotations, ...spec }),
    async check(spec, after) {
      policies.assertLoadable(spec);
      const networks = await after<Network>("networks");
      assertNetworksExist([spec], networks);
      const all = await after<KubernetesPolicy>("policies");
      assertPolicyCount(all.length);
      const named = namedNetworks.getOrInsertComputed(networks, () => byName(networks, ({ name }) => name));
      const ownerOf = ({ metadata }: KubernetesPolicy) =>
        tenantOfNetwork(named.get(metadata.namespace ?? ""));
      await limitChecks.getOrInsert(all, new Map()).getOrInsertComputed(ownerOf(spec), async (owner) => {
        const isOwn = (policy: KubernetesPolicy) => ownerOf(policy) === owner;
        assertOwnerLimits(owner, (await stored()).filter(isOwn), all.filter(isOwn));
      });
    },
    put: (spec) => policies.applyPolicies([spec]),
    remove: ({ metadata: { namespace = "", name } }) => policies.removePolicy(namespace, name),
  };
}

export function peerKind({ peers }: DeclarationHost): Kind<Entry<"peers">, PeerSpec> {
  /** The peers after an apply, by gateway. A plan checks each peer against the same list. */
  const grouped = new WeakMap<object, ReadonlyMap<string, readonly PeerSpec[]>>();
  return {
    title: "peer",
    define: (entry) => ({ name: entry.name, spec: peers.define(entry) }),
    read: async () => byName(await peers.specs(), ({ name }) => name),
    async check(spec, after) {
      peers.check(spec, await after<Network>("networks"));
      const all = await after<PeerSpec>("peers");
      const byGateway = grouped.get(all) ?? Map.groupBy(all, ({ via }) => via);
      grouped.set(all, byGateway);
      assertFitsGateway(spec, byGateway.get(spec.via) ?? []);
    },
    replaces: (before, after) =>
      before.network !== after.network ||
      before.via !== after.via ||
      before.publicKey !== after.publicKey ||
      before.ipv6 !== after.ipv6,
    put: (spec, before) => (before ? peers.redeclare(spec) : peers.declare([spec])),
    createAll: (specs, beforeWrite) => peers.declare(specs, beforeWrite),
    remove: ({ name }) => peers.undeclare(name),
    unconfirmed: (before) => peers.silentGateways(before.map(({ via }) => via)),
  };
}

export function bgpPeerKind(host: DeclarationHost): Kind<Entry<"bgpPeers">, BgpPeer> {
  const { bgp, registry } = host;
  return {
    title: "BGP peer",
    secret: { field: "password", isAlways: true },
    define({ passwordFile, nodes = [], ...entry }, read) {
      const spec = defineBgpPeer({
        ...entry,
        nodes: nodes.map((node) => fabricNodeName(registry, node)),
        ...(passwordFile && { password: secretOf(passwordFile, read) }),
      });
      return { name: spec.name, spec, ...(passwordFile && { source: { passwordFile } }) };
    },
    read: async () => byName(await bgp.list(), ({ name }) => name),
    async check(spec, after) {
      assertNoDuplicate(spec, await after<BgpPeer>("bgpPeers"));
    },
    put: (spec) => bgp.put(spec),
    remove: ({ name }) => bgp.remove(name),
    declare: ({ password, ...rest }, source = { passwordFile: `${rest.name}.password` }) => ({
      ...rest,
      ...(password !== undefined && source),
    }),
  };
}

export function routeKind({ routes }: DeclarationHost): Kind<Entry<"routes">, RouteSpec> {
  return {
    title: "route",
    define(entry) {
      const spec = routes.define(entry);
      return { name: spec.range, spec };
    },
    read: async () => byName(await routes.specs(), ({ range }) => range),
    show: ({ range: _, ...rest }) => rest,
    check: async (spec, after, _adopts, current) =>
      routes.check(spec, await after<Network>("networks"), await after<RouteSpec>("routes"), current?.via),
    // A route that leaves must free its range before an overlapping one is written.
    replaces: () => false,
    boundNetworks: ({ networks }) => networks,
    put: (spec) => routes.put(spec),
    remove: ({ range }) => routes.remove(range),
    // A route whose networks are all gone admits nobody, and cannot be declared.
    declare: (spec) => (spec.nodes || spec.networks.length > 0 ? withoutEmpty(spec) : undefined),
  };
}

export function exportKind({ links }: DeclarationHost): Kind<Entry<"exports">, { readonly name: string }> {
  return {
    title: "export",
    define(entry) {
      const name = exportedName(entry);
      return { name, spec: { name } };
    },
    read: async () => new Map((await links.currentExports()).map((name) => [name, { name }])),
    put: ({ name }) => links.addExports([name]),
    remove: ({ name }) => links.removeExports([name]),
    declare: ({ name }) => name,
  };
}
