/**
 * Reports that the process has run out of file descriptors. Nothing else does: libuv then closes each new connection
 * without an event (`uv__emfile_trick` in src/unix/stream.c).
 *
 * The watch opens a few descriptors, because counting them in /proc needs one too and costs more with each connection.
 * The process cannot answer `heddle status` during a shortage, so the command examines it from outside.
 */

import { closeSync, openSync, readdirSync, readFileSync } from "node:fs";
import { type ComponentStatus, problemRows } from "../../api/index.ts";
import { type Clock, every, type Timer } from "../../base/clock/index.ts";
import { FabricError, faultOf } from "../../base/errors/index.ts";
import { openFilesLimit } from "../../host/index.ts";
import { resourceLimits } from "./limits.ts";
import type { Log } from "./log.ts";
import type { OpenPart, ProcessContext } from "./part.ts";
import { runningProcesses } from "./pid-file.ts";

/** Opens the part "descriptors" of an agent or a server. */
export function openDescriptorWatch({ clock, log, teardown }: ProcessContext): OpenPart<undefined> {
  const watch = new DescriptorWatch(clock, log);
  teardown.add("descriptors", () => watch.close());
  return { status: () => watch.components() };
}

class DescriptorWatch {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #timer: Timer;
  #shortage: { readonly error: FabricError; readonly seenMs: number } | undefined;

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
    this.#check();
    this.#timer = every(resourceLimits.resourceCheckMs, clock, () => this.#check());
  }

  /** Nothing unless there was a recent shortage. */
  components(): readonly ComponentStatus[] {
    if (!this.#shortage) return [];
    const facts = {
      ageMs: this.#clock.monotonicMs() - this.#shortage.seenMs,
      ...faultOf(this.#shortage.error),
    };
    return problemRows("descriptors", [{ code: "descriptors-exhausted", facts }]);
  }

  close(): void {
    this.#timer.cancel();
  }

  #check(): void {
    const error = findShortage();
    const nowMs = this.#clock.monotonicMs();
    if (error) {
      if (!this.#shortage) this.#log.error({ error }, "out of file descriptors");
      this.#shortage = { error, seenMs: nowMs };
    } else if (this.#shortage && nowMs - this.#shortage.seenMs >= resourceLimits.shortageShownMs) {
      this.#shortage = undefined;
      this.#log.info({}, "file descriptors are available again");
    }
  }
}

function findShortage(): FabricError | undefined {
  const opened: number[] = [];
  try {
    while (opened.length < resourceLimits.descriptorsFreeMin) opened.push(openSync("/dev/null", "r"));
    return undefined;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    return code === "EMFILE" || code === "ENFILE" ? noDescriptors(process.pid, code) : undefined;
  } finally {
    for (const descriptor of opened) closeSync(descriptor);
  }
}

/** Returns the shortage of a process that runs in the directory; undefined if there is none, or /proc does not tell. */
export function descriptorShortageIn(runDir: string): FabricError | undefined {
  try {
    const short = runningProcesses(runDir).find(({ pid }) => {
      const limit = openFilesLimit(readFileSync(`/proc/${pid}/limits`, "utf8"));
      return (
        limit !== undefined &&
        limit - readdirSync(`/proc/${pid}/fd`).length < resourceLimits.descriptorsFreeMin
      );
    });
    return short && noDescriptors(short.pid, "EMFILE");
  } catch {
    return undefined;
  }
}

function noDescriptors(pid: number, errno: "EMFILE" | "ENFILE"): FabricError {
  const limit = errno === "EMFILE" ? "its limit (LimitNOFILE, prlimit)" : "the sysctl fs.file-max";
  return new FabricError(
    "DAEMON_NO_DESCRIPTORS",
    `accept connections: process ${pid} has too many open files (${errno})`,
    { fix: `close idle clients, or raise ${limit}`, details: { pid, errno } },
  );
}
