/**
 * The steps that remove this host's parts of the Swarm's networks in `heddle down --purge`. Swarm starts the stopped tasks on
 * other nodes. A manager removes the Swarm's network only if no service uses it; the agent of another one creates it again.
 */
import { systemClock } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import type { EngineClient } from "../engine/engine-client.ts";
import { runningStates } from "../engine/listed-container.ts";
import { swarmDriverName } from "../engine/network.ts";
import { containersIn } from "../managed-networks/plan.ts";
import { pluginPath, readMembership, readPlugin, readSwarmNetworks } from "./engine-swarm.ts";
import { configuredName, isOwnConfig } from "./plan.ts";

/** Docker removes its copy of a Swarm's network some time after the last task. */
const releaseWait = { attemptsMax: 30, pauseMs: 500 };

export interface PurgeStep {
  readonly line: string;
  readonly take: () => Promise<unknown>;
}

/** @param own the names in the journal; absent in a dry run beside the agent */
export async function swarmSteps(
  engine: EngineClient,
  own: readonly string[] | undefined,
): Promise<PurgeStep[]> {
  if (own?.length === 0) return [];
  const { signal } = new AbortController();
  const listed = await engine.listNetworks();
  const configs = listed.filter((each) => isOwnConfig(each) && (own?.includes(each.name ?? "") ?? true));
  const networks = listed.filter(({ configFrom }) => configs.some(({ name }) => name === configFrom));
  const containers = networks.length > 0 ? await engine.containers({ status: runningStates }, signal) : [];
  const running = new Set(networks.flatMap((each) => containersIn(each, containers)));
  const isManager = networks.length > 0 && (await readMembership(engine))?.role === "manager";
  const ofSwarm = isManager
    ? await readSwarmNetworks(engine, networks, configs.map(configuredName), () => true)
    : [];
  const hasPlugin = (await readPlugin(engine)) !== "absent";
  /** A network that Docker keeps needs no plugin at the engine's start, so it does not stop the purge. */
  const remove = (name: string, id: string, attemptsMax: number): PurgeStep => ({
    line: `docker network rm ${shellWord(name)}`,
    async take() {
      for (let attempt = 1; attempt <= attemptsMax; attempt++) {
        try {
          return await engine.change("DELETE", `/networks/${id}`, undefined, signal);
        } catch (error) {
          if (!isFabricError(error, "DOCKER_ENGINE_ANSWER")) throw error;
          await systemClock.sleep(releaseWait.pauseMs);
        }
      }
      return undefined;
    },
  });
  return [
    ...[...running].map(({ id, name }) => ({
      line: `docker stop ${shellWord(name)}`,
      take: () => engine.change("POST", `/containers/${id}/stop`, {}, signal),
    })),
    ...ofSwarm.filter(({ services }) => services.length === 0).map(({ name, id }) => remove(name, id, 1)),
    ...configs.map(({ name = "", id }) => remove(name, id, releaseWait.attemptsMax)),
    ...(hasPlugin
      ? [
          {
            line: `docker plugin rm --force ${swarmDriverName}`,
            take: () => engine.change("DELETE", `${pluginPath}?force=1`, undefined, signal),
          },
        ]
      : []),
  ];
}
