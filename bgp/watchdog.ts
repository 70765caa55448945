/**
 * Withdraws routes from BGP at a deadline, also when the agent is dead or hangs. One watchdog has the node's public addresses,
 * and another one ends all routes with the node lease.
 *
 * The agent writes the deadline to a file, and a shell that outlives it reads that file. At the deadline, the shell writes a
 * statement that BIRD's export filters include, reloads BIRD, and exits. It also exits when the file is gone or names another
 * shell. The deadline is an uptime, so a step of the clock withdraws nothing.
 *
 * Cost: one `sh`, and one `sleep` per `lookSeconds`.
 */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { guardEvents } from "../base/defects/index.ts";
import { messageOf } from "../base/errors/index.ts";
import { birdPath, type WatchdogFiles } from "./bird-process.ts";

/** Maximum time for which a shell outlasts its file. */
const lookSeconds = 5;

/** Arguments: the shell's name, the file with the deadline, the withdrawal file, its statement, and BIRD's socket. */
const script = `while read -r owner deadline <"$2" && [ "$owner" = "$1" ]; do
  read -r uptime _ </proc/uptime
  left=$((deadline - \${uptime%.*}))
  if [ "$left" -le 0 ]; then echo "$4" >"$3" && exec birdc -s "$5" configure; exit 1; fi
  sleep $((left < ${lookSeconds} ? left : ${lookSeconds}))
done`;

export interface WatchdogOptions {
  readonly files: WatchdogFiles;
  readonly socket: string;
  readonly statement: string;
  /** Called when the shell has withdrawn the routes while this agent runs. */
  readonly onEnded: () => void;
  /** Called once per cause. The next `hold` tries again. */
  readonly onFailure: (error: unknown) => void;
}

export class Watchdog {
  readonly #options: WatchdogOptions;
  /** Name of the running shell. */
  #shell: string | undefined;
  #failure: string | undefined;

  constructor(options: WatchdogOptions) {
    this.#options = options;
  }

  /** Moves the deadline. Takes the place of an earlier run's shell. */
  hold(leftMs: number): void {
    const { deadline } = this.#options.files;
    const name = this.#shell ?? randomUUID();
    try {
      const uptime = Number.parseFloat(readFileSync("/proc/uptime", "utf8"));
      // Without a flush, which could block the agent: the file means nothing after a boot.
      writeFileSync(`${deadline}.new`, `${name} ${Math.ceil(uptime + leftMs / 1000)}\n`, { mode: 0o600 });
      renameSync(`${deadline}.new`, deadline);
      if (this.#shell === undefined) this.#spawn(name);
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Ends the shell without a withdrawal. */
  stop(): void {
    this.#shell = undefined;
    rmSync(this.#options.files.deadline, { force: true });
  }

  /**
   * Announces the routes again, until a new deadline if `leftMs` is finite. Returns true if it has removed a withdrawal, so that
   * BIRD needs a reload.
   */
  endWithdrawal(leftMs: number): boolean {
    const { withdrawal } = this.#options.files;
    if (!existsSync(withdrawal)) return false;
    // The shell that wrote it has ended, and the routes must never be announced without one.
    this.#shell = undefined;
    if (Number.isFinite(leftMs)) this.hold(leftMs);
    rmSync(withdrawal, { force: true });
    return true;
  }

  #spawn(name: string): void {
    const { files, statement, socket, onEnded } = this.#options;
    const args = ["-c", script, "bird-watchdog", name, files.deadline, files.withdrawal, statement, socket];
    const child = spawn("sh", args, { detached: true, env: { PATH: birdPath }, stdio: "ignore" });
    this.#shell = name;
    guardEvents("watch the node lease for BIRD", child).unref();
    child.once("error", (error) => this.#fail(error));
    child.once("close", () => {
      if (this.#shell !== name) return;
      this.#shell = undefined;
      if (existsSync(files.withdrawal)) onEnded();
    });
  }

  #fail(error: unknown): void {
    if (messageOf(error) !== this.#failure) this.#options.onFailure(error);
    this.#failure = messageOf(error);
  }
}
