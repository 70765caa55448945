/** Observes and changes the Docker Engine of this machine for `--docker-dns`. `docker-dns.ts` has the decisions. */
import { existsSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { systemClock } from "../../base/clock/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { readText } from "../../base/files/index.ts";
import { dockerSocket } from "../../daemon/index.ts";
import {
  EngineClient,
  type EngineProcess,
  engineConfigPath,
  engineResolver,
  engineSocket,
  findEngine,
  flagOf,
  installDocker,
  installEngineDns,
} from "../../features/index.ts";
import { containerDns } from "../../host/index.ts";
import { sideEffectsOf } from "../commands/docker.ts";
import { switchOf } from "../config/parse-config.ts";
import { hasSystemd, packagedRunDir, show, unitOf } from "../service-manager.ts";
import { type DockerDnsPlan, planDockerDns, type RunningEngine, restartLeftBy } from "./docker-dns.ts";
import type { Machine } from "./plan.ts";
import { refused, type Settings } from "./settings.ts";

const pluginDir = "/etc/docker/plugins";

/** Changes nothing. @throws CLI_SETUP_REFUSED, DOCKER_CONFIG_INVALID, DOCKER_FILE_FOREIGN, DOCKER_INSTALL_FAILED */
export async function dockerDnsPlan({ runDir }: Machine, desired: Settings): Promise<DockerDnsPlan> {
  const key = ["docker", "no-docker"].find(
    (each) => switchOf(desired.value(each) ?? "") === (each !== "docker"),
  );
  if (key)
    throw refused(
      desired.owner ?? "init",
      `${desired.place(key)} keeps the agent from following Docker; remove that line, or omit --docker-dns`,
    );
  const running = findEngine();
  const dns = installDns(runDir, true);
  const engine = running && { ...(await stateOf(running)), usesHeddle: engineResolver(running) === "heddle" };
  const plan = planDockerDns({ plugin: installPlugin(runDir, true), dns, engine });
  const effects = dns?.kind === "write" ? await sideEffectsOf(dns, running) : [];
  return { ...plan, notes: [...plan.notes, ...effects.map((effect) => `  Note that ${effect}.`)] };
}

export function installPlugin(runDir: string, dryRun = false) {
  return installDocker({ pluginDir, address: `unix://${join(runDir, dockerSocket)}`, dryRun });
}

/** Returns undefined if a flag of dockerd names Heddle already. */
export function installDns(runDir: string, dryRun = false) {
  const engine = findEngine() ?? stoppedEngine();
  if (engine && flagOf(engine, "--dns") === containerDns.ip) return undefined;
  const path = engineConfigPath(engine);
  if (isAbsolute(path)) return installEngineDns({ path, runDir, dryRun }, engine);
  throw new FabricError(
    "DOCKER_CONFIG_INVALID",
    `find Docker's configuration: ${path} is no absolute path; omit --docker-dns, and run \`heddle docker install --dns --engine-config FILE\``,
  );
}

/** Looks again, because a container may have started since the plan. Returns undefined if the engine may restart. */
export async function restartLeftNow(): Promise<string | undefined> {
  const engine = findEngine();
  return engine && restartLeftBy(await stateOf(engine));
}

/** Returns the option, with its space, that gives a further machine the name server of this one's Docker. */
export function dockerDnsOption(): string {
  try {
    return installDns(packagedRunDir, true)?.kind === "write" ? "" : " --docker-dns";
  } catch (error) {
    if (isFabricError(error)) return "";
    throw error;
  }
}

/** Returns a paragraph for a machine whose Docker has another name server. */
export function dockerOffer(): string | undefined {
  const engine = findEngine();
  if (!engine || engineResolver(engine) !== "other") return undefined;
  return "Docker runs on this machine. To let its containers find those of other hosts by name, run this command again with `--docker-dns`.";
}

async function stateOf(engine: EngineProcess): Promise<RunningEngine> {
  const client = new EngineClient({ socketPath: engineSocket(engine), clock: systemClock });
  const ids = await client.running().catch(() => undefined);
  client.close();
  return { unit: unitOf(engine.pid), containers: ids?.length };
}

/** Returns the words that Docker's unit may pass to dockerd, which does not start with a setting both there and in its file. */
function stoppedEngine(): EngineProcess | undefined {
  if (!hasSystemd()) return undefined;
  const unit = show("docker.service", "--property=ExecStart,Environment,EnvironmentFiles");
  const files = [...unit.matchAll(/^EnvironmentFiles=(\S+)/gm)]
    .map(([, path = ""]) => path)
    .filter(existsSync);
  return { pid: 0, arguments: flagWords([unit, ...files.map((path) => readText("", path))].join("\n")) };
}

/** Splits command lines and assignments of variables into words, without the comments. */
export function flagWords(text: string): readonly string[] {
  return text.replace(/^\s*[#;].*/gm, "").split(/[\s"'=]+/);
}
