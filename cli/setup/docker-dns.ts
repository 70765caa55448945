/**
 * The steps of `--docker-dns`: those of `heddle docker install --dns`, and the restart of an engine that runs no container. Pure.
 * They follow the start of the agent, so that Docker never has a name server that does not exist.
 */
import { count } from "../../base/text/index.ts";
import type { DnsChange } from "../../features/index.ts";
import type { InstallAction } from "../../plugins/index.ts";
import type { Change } from "./plan.ts";

export interface RunningEngine {
  /** Undefined if systemd does not run it. */
  readonly unit: string | undefined;
  /** Undefined if it does not answer. */
  readonly containers: number | undefined;
}

export interface DockerFacts {
  readonly plugin: readonly InstallAction[];
  /** Undefined if a flag of dockerd names Heddle already. */
  readonly dns: DnsChange | undefined;
  /** Undefined while none runs. `usesHeddle` is true if it has read the setting. */
  readonly engine: (RunningEngine & { readonly usesHeddle: boolean }) | undefined;
}

export interface DockerDnsPlan {
  readonly changes: readonly Change[];
  readonly notes: readonly string[];
  /** The sentence about a restart that is left to the operator. */
  readonly leftStep?: string | undefined;
}

export function planDockerDns({ plugin, dns, engine }: DockerFacts): DockerDnsPlan {
  const changes: Change[] = plugin
    .filter(({ kind }) => kind === "write")
    .map(({ path }) => ({
      kind: "docker-plugin",
      target: path,
      summary: "tell Docker where Heddle's plugin is",
    }));
  const notes: string[] = [];
  if (dns?.kind === "write") {
    const summary = `make Heddle (${dns.after[0]}) the first name server in "dns"`;
    changes.push({ kind: "docker-dns", target: dns.path, summary });
    notes.push(
      "All containers of Docker then need the agent for every name; `heddle docker uninstall` undoes that.",
    );
    if (!engine) notes.push("Docker does not run now, and reads the setting when it starts.");
  }
  if (!engine || (engine.usesHeddle && dns?.kind !== "write")) return { changes, notes };
  const leftStep = restartLeftBy(engine);
  if (engine.unit !== undefined && leftStep === undefined)
    changes.push({
      kind: "docker-restart",
      target: engine.unit,
      summary: "restart it; it runs no container",
    });
  return { changes, notes, leftStep };
}

/** Returns undefined if the command may restart the engine itself. */
export function restartLeftBy({ unit, containers }: RunningEngine): string | undefined {
  if (unit === undefined)
    return "Restart Docker yourself, because systemd does not run it. Until then, new containers do not ask Heddle for names.";
  if (containers === 0) return undefined;
  const why =
    containers === undefined ? "does not list its containers" : `runs ${count(containers, "container")}`;
  return `Docker ${why}, so its restart is left to you: run \`systemctl restart ${unit}\`, which stops or restarts them. Until then, new containers do not ask Heddle for names.`;
}
