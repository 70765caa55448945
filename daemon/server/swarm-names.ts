/**
 * Refuses a change of a network that a Swarm in the fabric rules out. It asks all agents, and those of managers answer.
 *
 * A node that is silent refuses nothing, because each agent asks again before it creates a network (features/docker/swarm).
 * The machines of other tenants are not asked, so that no tenant can block a name.
 */
import { FabricError } from "../../base/errors/index.ts";
import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import { someOf } from "../../base/text/index.ts";
import type { NetworkSpec } from "../../ipam/index.ts";
import { addressLimits } from "../process/limits.ts";
import { readReport } from "../process/status/shares.ts";
import { swarmAnswerShape, swarmQuestion } from "../process/swarm-messages.ts";
import type { PoolSources } from "./addresses/free-pools.ts";

export type DockerSettings = Pick<NetworkSpec, "name" | "labels" | "docker" | "swarm">;

/** @param before absent for a new network. @throws IPAM_NETWORK_INVALID, IPAM_NETWORK_IN_USE, CONTROL_LIMIT */
export async function assertSuitsSwarms(
  { registry, questions }: Pick<PoolSources, "registry" | "questions">,
  action: string,
  after: DockerSettings,
  before: DockerSettings | undefined,
): Promise<void> {
  const takesName = (after.docker && !before?.docker) || (after.swarm && !before?.swarm);
  const leavesSwarm = before?.swarm && !after.swarm;
  if (!takesName && !leavesSwarm) return;
  const owners = [undefined, tenantOfNetwork(after)];
  const nodes = registry
    .nodes()
    .filter(({ name, fabric }) => fabric && owners.includes(fabric.tenant) && registry.isLive(name))
    .map(({ name }) => name);
  const replies = await questions.ask(
    nodes.slice(0, addressLimits.nodesAskedMax),
    swarmQuestion([after.name]),
  );
  for (const [node, reply] of replies) {
    const [found] = ("json" in reply && readReport(swarmAnswerShape, reply.json)?.networks) || [];
    if (takesName && found && found.config === undefined)
      throw new FabricError(
        "IPAM_NETWORK_INVALID",
        `${action}: the Swarm of node ${node} has a network of that name, of the driver ${found.driver}; use a network with another name`,
      );
    if (leavesSwarm && found?.services.length)
      throw new FabricError(
        "IPAM_NETWORK_IN_USE",
        `${action}: Swarm's services use it (${someOf(found.services)}); remove them, or run \`docker service update --network-rm\``,
      );
  }
}
