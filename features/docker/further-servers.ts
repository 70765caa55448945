/**
 * Names the containers that ask the engine's further name servers beside Heddle. musl asks all servers at once and takes
 * the first answer. This is a note and no problem, because the C library of a container is not known. Pure.
 */
import { someOf } from "../../base/text/index.ts";
import { gateway4 } from "../../overlay/index.ts";
import type { ContainerFacts } from "./registrar/facts.ts";

/** @param servers the engine's list */
export function furtherServersNote(
  containers: readonly ContainerFacts[],
  servers: readonly string[],
  defaultBridgeId: string | undefined,
): string | undefined {
  const further = servers.filter((server) => server !== gateway4);
  if (servers[0] !== gateway4 || further.length === 0) return undefined;
  // In any other network, Docker's own resolver asks the servers in turn.
  const asksDirectly = ({ onHostNetwork, networkIds }: ContainerFacts) =>
    onHostNetwork || networkIds?.every((id) => id === defaultBridgeId);
  const names = containers.filter((each) => !each.dns && asksDirectly(each)).map(({ name }) => name);
  if (names.length === 0) return undefined;
  return (
    `containers that use musl, as Alpine does, also ask ${someOf(further)} and can miss the fabric's names ` +
    `(C library not checked): ${someOf(names.sort())}; start them with \`--dns ${gateway4}\`, or move the further ` +
    "servers from Docker's `dns` to the agent's `--upstream` and restart Docker, which restarts its containers"
  );
}
