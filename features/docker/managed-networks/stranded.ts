/**
 * Finds the stopped containers whose Docker network was removed, as by a prune (https://github.com/docker/compose/issues/5745).
 * They remember its ID, so they cannot start in the network of the same name that the agent has created since. Pure.
 */
import type { Problem } from "../../../base/problems/index.ts";
import type { ListedContainer } from "../engine/listed-container.ts";
import type { EngineNetwork } from "../engine/network.ts";

/** Returns one problem per network. */
export function strandedProblems(
  networks: readonly Pick<EngineNetwork, "id" | "name">[],
  containers: readonly ListedContainer[],
): Problem[] {
  return networks.flatMap(({ id, name = "" }) => {
    const isStranded = (container: ListedContainer) =>
      !container.isRunning &&
      container.networks.some(
        ({ keys: [key, knownId = id] }) => key === name && ![id, name].includes(knownId),
      );
    const names = containers.filter(isStranded).map((each) => each.name);
    if (names.length === 0) return [];
    return { code: "docker-network-missing", facts: { kind: "stranded", name, names: names.toSorted() } };
  });
}
