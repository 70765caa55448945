/** A container as its network sees it: a namespace with loopback up and busybox's programs inside. */

import { existsSync } from "node:fs";
import { deadlineMs } from "../deadline.ts";
import { Background, type Finished, run, runAsync, tryRun } from "./command.ts";

export class Container {
  /** Name of the namespace; also the container's id. */
  readonly id: string;
  readonly netns: string;
  readonly #processes: Background[] = [];

  constructor(id: string) {
    this.id = id;
    this.netns = `/run/netns/${id}`;
    run(["ip", "netns", "add", id]);
    this.run(["ip", "link", "set", "lo", "up"]);
  }

  /** The namespace path that a runtime passes to a plugin. */
  get attachment(): { readonly containerId: string; readonly netns: string } {
    return { containerId: this.id, netns: this.netns };
  }

  run(command: readonly string[]): string {
    return run(["nsenter", `--net=${this.netns}`, ...command]);
  }

  tryRun(command: readonly string[]): Finished {
    return tryRun(["nsenter", `--net=${this.netns}`, ...command]);
  }

  runAsync(command: readonly string[], timeoutMs = deadlineMs): Promise<Finished> {
    return runAsync(["nsenter", `--net=${this.netns}`, ...command], { timeoutMs });
  }

  start(command: readonly string[]): Background {
    const process = new Background(["nsenter", `--net=${this.netns}`, ...command]);
    this.#processes.push(process);
    return process;
  }

  /** Serves an empty directory over HTTP on the port. `/` returns 200, for health checks. */
  serveHttp(port: number, root: string): Background {
    return this.start(["busybox", "httpd", "-f", "-p", `${port}`, "-h", root]);
  }

  /** Kills the container's processes. */
  async stopProcesses(): Promise<void> {
    for (const process of this.#processes) await process.killHard();
  }

  /**
   * Ends the processes and removes the namespace, as a runtime does after DEL, or before it after a failure.
   */
  async dispose(): Promise<void> {
    await this.stopProcesses();
    if (existsSync(this.netns)) tryRun(["ip", "netns", "delete", this.id]);
  }
}
