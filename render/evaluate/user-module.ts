/**
 * A module of the user's in a thread of its own. It may throw, never return or end its thread: the answer is then an outcome
 * that says so, and the next call starts a new thread. Edited files are loaded again.
 */

import { statSync } from "node:fs";
import { Worker } from "node:worker_threads";
import type { Clock, Timer } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { messageOf } from "../../base/errors/index.ts";
import { ownFile } from "../../base/files/index.ts";
import { renderLimits } from "../limits.ts";
import type { Outcome } from "./evaluate.ts";
import type { ModuleReply } from "./protocol.ts";
import type { FabricData } from "./reads.ts";

export class UserModule {
  readonly #path: string;
  readonly #clock: Clock;
  readonly #onEdit: () => void;
  /** The last seen version of each file. */
  readonly #watched = new Map<string, string>();
  #timer: Timer | undefined;
  #thread: Worker | undefined;

  /** `onEdit` is called when the module or one of its imports was changed. */
  constructor(path: string, clock: Clock, onEdit: () => void) {
    this.#path = path;
    this.#clock = clock;
    this.#onEdit = onEdit;
    this.#watch([path]);
    this.#poll();
  }

  async evaluate(data: FabricData): Promise<Outcome> {
    this.#thread ??= this.#start();
    const thread = this.#thread;
    const reply = await answerOf(thread, data, this.#clock);
    if ("files" in reply) {
      this.#watch(reply.files);
      return reply.outcome;
    }
    this.#end();
    return { queries: undefined, result: { kind: "failed", message: reply.fault, at: this.#path } };
  }

  close(): void {
    this.#timer?.cancel();
    this.#watched.clear();
    this.#end();
  }

  #start(): Worker {
    const thread = new Worker(ownFile(import.meta.dirname, "module-thread.ts"), {
      workerData: { path: this.#path },
      stdout: true,
      execArgv: ["--disable-warning=ExperimentalWarning"],
    });
    // Standard output belongs to the command.
    thread.stdout.on("data", (part: Buffer) => process.stderr.write(part));
    thread.on("error", () => undefined);
    return thread;
  }

  #end(): void {
    detach("end the template's thread", this.#thread?.terminate());
    this.#thread = undefined;
  }

  #watch(paths: readonly string[]): void {
    for (const path of paths) if (!this.#watched.has(path)) this.#watched.set(path, versionOf(path));
  }

  /** Not `watchFile`: it reads the first version in the background, and misses an edit before that. */
  #poll(): void {
    this.#timer = this.#clock.setTimer(renderLimits.moduleWatchMs, () => this.#poll());
    const edited = [...this.#watched].filter(([path, version]) => versionOf(path) !== version);
    if (edited.length === 0) return;
    for (const [path] of edited) this.#watched.set(path, versionOf(path));
    this.#end();
    this.#onEdit();
  }
}

/** Reads attributes, which also works on network file systems and after an editor replaced the file. */
function versionOf(path: string): string {
  try {
    const { ino, size, ctimeMs } = statSync(path);
    return `${ino} ${size} ${ctimeMs}`;
  } catch {
    return "unreadable";
  }
}

/** Resolves also if the thread ends or takes too long. */
function answerOf(
  thread: Worker,
  data: FabricData,
  clock: Clock,
): Promise<ModuleReply | { readonly fault: string }> {
  const { moduleTimeoutMs } = renderLimits;
  return new Promise((resolve) => {
    const settle = (reply: ModuleReply | { readonly fault: string }) => {
      timer.cancel();
      thread.off("message", settle).off("error", onError).off("exit", onExit);
      resolve(reply);
    };
    const onError = (error: unknown) =>
      settle({
        fault: `it failed in the background: ${messageOf(error)}`,
      });
    const onExit = () => settle({ fault: "it ended its thread; return a text instead" });
    const timer = clock.setTimer(moduleTimeoutMs, () =>
      settle({
        fault: `it did not return within ${moduleTimeoutMs / 1000} s; look for an endless loop or wait`,
      }),
    );
    thread.on("message", settle).on("error", onError).on("exit", onExit);
    thread.postMessage(data);
  });
}
