/**
 * Removes the managed networks from Docker in `heddle down --purge`. An engine that keeps a network of a missing plugin waits
 * for that plugin at each start.
 *
 * The agent has stopped by then, and the engine would wait 15 s or more for each call of its driver. So the purge answers
 * on the driver's sockets itself. It confirms every removal, because the other parts remove the interfaces and the journal.
 */
import { join } from "node:path";
import { systemClock } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import type { Purge, PurgeContext } from "../../../daemon/agent/index.ts";
import { dockerSocket } from "../../../daemon/process/index.ts";
import { EngineClient } from "../engine/engine-client.ts";
import { runningStates } from "../engine/listed-container.ts";
import { swarmDriverName } from "../engine/network.ts";
import { engineSocket, findEngine } from "../engine-dns/engine-process.ts";
import { rememberedSockets } from "../plugin-socket.ts";
import { swarmSteps } from "../swarm/purge.ts";
import { containersIn, isManaged } from "./plan.ts";
import type { ManagedRecord } from "./record.ts";

/** Without a record, it lists the managed networks of the running engine. */
export async function purgeNetworks(
  { runDir, journal }: PurgeContext,
  record: ManagedRecord | undefined,
): Promise<Purge> {
  const dockerd = record ? undefined : findEngine();
  const socketPath = record?.socketPath ?? (dockerd && engineSocket(dockerd));
  if (!socketPath) return {};
  const pluginSockets = [join(runDir, dockerSocket), ...(journal ? await rememberedSockets(journal) : [])];
  return {
    async undo(isDryRun) {
      const engine = new EngineClient({ socketPath, clock: systemClock });
      const undo = async () => {
        const steps = [
          ...(await stepsOf(engine, record)),
          ...(await swarmSteps(engine, record && (record.ofSwarm ?? []))),
        ];
        if (!isDryRun) for (const { take } of steps) await take();
        return steps.map(({ line }) => line);
      };
      try {
        // The list needs the driver too, because an engine that is starting serves no request before it has the plugin.
        return await (isDryRun
          ? undo()
          : (await import("../driver/removal-plugin.ts")).withRemovalPlugin(pluginSockets, undo));
      } catch (error) {
        if (!isFabricError(error, "DOCKER_ENGINE_UNREACHABLE")) throw error;
        const later = (name: string) =>
          `# Docker does not respond; later, run: docker ${name === swarmDriverName ? "plugin rm --force" : "network rm"} ${shellWord(name)}`;
        return [...(record?.names ?? []), ...(record?.ofSwarm ?? [])].map(later);
      } finally {
        engine.close();
      }
    },
  };
}

async function stepsOf(engine: EngineClient, record: ManagedRecord | undefined) {
  const { signal } = new AbortController();
  const networks = (await engine.listNetworks()).filter(
    (network) => isManaged(network) && (record?.names.includes(network.name ?? "") ?? true),
  );
  const containers = networks.length > 0 ? await engine.containers({ status: runningStates }, signal) : [];
  return networks.flatMap((network) => {
    const path = `/networks/${network.id}`;
    const name = shellWord(network.name ?? network.id);
    // Docker refuses to remove a network with running containers, whose interfaces the purge removes in any case.
    const running = containersIn(network, containers);
    return [
      ...running.map((container) => ({
        line: `docker network disconnect --force ${name} ${shellWord(container.name)}`,
        take: () =>
          engine.change("POST", `${path}/disconnect`, { Container: container.id, Force: true }, signal),
      })),
      { line: `docker network rm ${name}`, take: () => engine.change("DELETE", path, undefined, signal) },
    ];
  });
}
