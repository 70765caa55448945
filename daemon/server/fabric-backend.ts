/** The backend of the API's routes for the address plan and the nodes. Runs on servers. */
import { type FabricBackend, nodeOf } from "../../api/index.ts";
import type { Cidr } from "../../base/addr/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { knownTenant, tenantOfNetwork, tenantOfNetworkName } from "../../base/tenancy/index.ts";
import type { CertificateIssuer } from "../../control/index.ts";
import {
  changeNetwork,
  defineNetwork,
  familiesToDraw,
  type NetworkSpec,
  type PoolAuthority,
  withClosedDefaults,
} from "../../ipam/index.ts";
import { fabricNodeName, type RegistryReads, type RegistryWrites } from "../../registry/index.ts";
import type { PoolSources } from "./addresses/free-pools.ts";
import { countPool } from "./addresses/pool-counts.ts";
import type { NodeReports } from "./reports/node-reports.ts";
import { assertNoServiceRange } from "./service-ranges.ts";

const drawsMax = 8;

export function fabricBackend(
  pools: PoolAuthority,
  registry: RegistryReads,
  writer: RegistryWrites,
  issuer: Pick<CertificateIssuer, "forget" | "endForgotten" | "validUntilMs">,
  reports: Pick<NodeReports, "share">,
  questions: PoolSources["questions"],
  routed: () => readonly Cidr[] = () => [],
  level: { readonly isRaised: boolean } = { isRaised: false },
): FabricBackend {
  const drawPools: FabricBackend["drawPools"] = async (network, families, avoided) =>
    (await import("./addresses/free-pools.ts")).drawFreePools(
      { pools, registry, questions },
      network,
      families,
      [...(avoided ?? []), ...routed()],
    );
  const assertSuitsSwarms: FabricBackend["assertSuitsSwarms"] = async (action, network) => {
    const before = (await pools.networks()).find(({ name }) => name === network.name);
    if (network.docker || network.swarm || before?.swarm)
      await (await import("./swarm-names.ts")).assertSuitsSwarms(
        { registry, questions },
        action,
        network,
        before,
      );
  };
  const create = (spec: NetworkSpec) => {
    const action = `create network "${spec.name}"`;
    assertNoServiceRange(
      defineNetwork(spec, 0),
      registry.serviceRanges,
      "create",
      registry.publicAddresses.ranges,
      routed(),
    );
    const tenant = tenantOfNetwork(spec);
    if (tenant !== undefined) knownTenant(action, tenant, registry.acl.tenants);
    const byName = tenantOfNetworkName(spec.name, registry.tenancy.tenants);
    if (tenant === undefined && byName !== undefined)
      throw new FabricError(
        "IPAM_NETWORK_INVALID",
        `${action}: the name belongs to tenant ${byName}; add --tenant ${byName}, or choose another name`,
      );
    return pools.createNetwork(spec);
  };
  return {
    networks: () => pools.networks(),
    withDefaults: (network) => (level.isRaised ? withClosedDefaults(network) : network),
    drawPools,
    assertSuitsSwarms,
    async createNetwork(spec) {
      if (spec.docker || spec.swarm) await assertSuitsSwarms(`create network "${spec.name}"`, spec);
      const families = familiesToDraw(spec);
      if (families.length === 0) return create(spec);
      for (let attempt = 1; ; attempt++) {
        const drawn = (await drawPools(spec.name, families)).map((cidr) => ({ cidr }));
        try {
          return await create({ ...spec, pools: [...spec.pools, ...drawn] });
        } catch (error) {
          // A concurrent request has drawn the same range.
          const isTaken = isFabricError(error, "IPAM_NETWORK_INVALID") && "otherPool" in error.details;
          if (!isTaken || !families.includes(4) || attempt === drawsMax) throw error;
        }
      }
    },
    async updateNetwork(name, changes) {
      const isForDocker = changes.docker || changes.swarm !== undefined;
      const network =
        (changes.pools || isForDocker) && (await pools.networks()).find((each) => each.name === name);
      if (network && isForDocker)
        await assertSuitsSwarms(`update network "${name}"`, changeNetwork(network, changes));
      if (network && changes.pools)
        assertNoServiceRange(
          changeNetwork(network, changes),
          registry.serviceRanges,
          "update",
          registry.publicAddresses.ranges,
          routed(),
        );
      return pools.updateNetwork(name, changes);
    },
    deleteNetwork: (name, options) => pools.deleteNetwork(name, options),
    poolUse: async (network) => (await pools.poolUse(network)).map((use) => countPool(use, reports)),
    nodes: async () => registry.nodes().map((node) => nodeOf(node, registry.isLive(node.name))),
    async forgetNode(nameOrId, options) {
      const name = fabricNodeName(registry, nameOrId);
      const isGone = await pools.forgetNode(name, options).catch(async (error: unknown) => {
        // A recovery or an expired lease removes a node from the address plan, but not from the catalog.
        // A node that has never connected has only its certificate.
        if (!isFabricError(error, "IPAM_NODE_NOT_FOUND")) throw error;
        const node = registry.node(name);
        if (node ? node.fabric : await issuer.validUntilMs(name)) return true;
        throw error;
      });
      if (!isGone) return;
      await writer.removeNode(name);
      await issuer.forget(name);
      if (options.force && !options.isLeaving) await issuer.endForgotten(name);
    },
  };
}
