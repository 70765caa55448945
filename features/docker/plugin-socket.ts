/**
 * Keeps the driver's socket in the directory in which engines look for plugins, whichever of the two starts first. The
 * agent creates nothing on a host without Docker: it waits for the engine's own directory, unless an earlier run had a
 * socket there. An engine looks for a missing plugin for 15 s, so it finds a socket that appears within `socketPollMs`.
 *
 * Source: https://docs.docker.com/engine/extend/plugin_api/#plugin-discovery
 */

import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Clock, Runner } from "../../base/clock/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { readJson, writeJson } from "../../daemon/agent/index.ts";
import type { Log } from "../../daemon/process/index.ts";
import type { Store } from "../../store/index.ts";
import { driverName } from "./driver/docker-driver.ts";

/** Interval at which the agent checks Docker's plugin directory. */
export const socketPollMs = 1000;
const socketsKey = "docker-sockets";

export interface PluginSocketOptions {
  readonly directory: string;
  /** True if the operator chose the directory. It is then created at once, and a failure ends the start. */
  readonly isConfigured: boolean;
  /** Replaces an earlier listener at the path. @throws DOCKER_SOCKET_IN_USE, FILES_DIRECTORY_FAILED */
  readonly listen: (path: string) => Promise<void>;
  readonly journal: Store;
  readonly clock: Clock;
  readonly log: Pick<Log, "warn">;
}

export type PluginSocketState =
  | { readonly kind: "no engine" }
  | { readonly kind: "listening" }
  | { readonly kind: "failed"; readonly reason: string };

export class PluginSocket {
  readonly path: string;
  readonly #options: PluginSocketOptions;
  readonly #runner: Runner;
  #state: PluginSocketState = { kind: "no engine" };

  constructor(options: PluginSocketOptions) {
    this.#options = options;
    this.#runner = new Runner({
      action: "keep the socket of the Docker plugin",
      clock: options.clock,
      pass: () => this.#hasEngine() && !existsSync(this.path) && this.#tryToListen(),
      intervalMs: socketPollMs,
    });
    this.path = join(options.directory, `${driverName}.sock`);
  }

  get state(): PluginSocketState {
    return this.#state;
  }

  /** @throws DOCKER_SOCKET_IN_USE, FILES_DIRECTORY_FAILED for a configured directory */
  async start(): Promise<void> {
    const { isConfigured, journal } = this.#options;
    if (isConfigured) await this.#listen();
    else if (this.#hasEngine() || (await rememberedSockets(journal)).includes(this.path))
      await this.#tryToListen();
    this.#runner.start();
  }

  /** Ends the watch. The socket closes with the driver. */
  stop(): Promise<void> {
    return this.#runner.close();
  }

  #hasEngine(): boolean {
    return existsSync(dirname(this.#options.directory));
  }

  async #listen(): Promise<void> {
    const { journal, listen } = this.#options;
    const known = await rememberedSockets(journal);
    if (!known.includes(this.path)) await writeJson(journal, socketsKey, [...known, this.path]);
    await listen(this.path);
    this.#state = { kind: "listening" };
  }

  /** Only logs a failure, because another agent of this host may use the directory. */
  async #tryToListen(): Promise<void> {
    try {
      await this.#listen();
    } catch (error) {
      if (this.#state.kind !== "failed")
        this.#options.log.warn(
          { error },
          "docker: engines of this host find the plugin only after `heddle docker install`",
        );
      this.#state = { kind: "failed", reason: messageOf(error) };
    }
  }
}

/** Returns the sockets outside of the run directory that a purge must remove. */
export async function rememberedSockets(journal: Store): Promise<readonly string[]> {
  return (await readJson<readonly string[]>(journal, socketsKey)) ?? [];
}
