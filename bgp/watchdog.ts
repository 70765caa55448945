/**
 * Withdraws the node's public addresses from BGP when the agent is dead or hangs, because nobody checks their instances
 * then. The blocks of containers stay announced (docs/internals/decisions/packets.md#announcing-only-while-served).
 *
 * The agent writes a heartbeat to a file, and a shell that outlives it reads that file every second. When the heartbeats
 * end, the shell writes a statement that BIRD's export filters include, reloads BIRD, and exits. It also exits when the
 * file is gone or names another shell. It counts its own turns, so a step of the clock withdraws nothing.
 *
 * Cost: one `sh` and one `sleep` per second, on a node that announces a public address to a router.
 */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { type Clock, every, type Timer } from "../base/clock/index.ts";
import { messageOf } from "../base/errors/index.ts";
import { type BirdProcess, birdPath } from "./bird-process.ts";
import { bgpLimits } from "./limits.ts";
import { rejectServed } from "./route-marks.ts";

const heartbeatMs = 1000;

/** Arguments: the shell's name, the heartbeat file, the withdrawal file, its statement, and BIRD's socket. */
const script = `seen=
while read -r owner count seconds <"$2" && [ "$owner" = "$1" ]; do
  [ "$count" = "$seen" ] || seen=$count left=$seconds
  if [ "$left" -le 0 ]; then echo "$4" >"$3" && exec birdc -s "$5" configure; exit 1; fi
  left=$((left - 1))
  sleep 1
done`;

export interface WatchdogListeners {
  /** Called when the shell has withdrawn the addresses during a pause of the agent. */
  readonly onEnded: () => void;
  /** Called once per cause. The next heartbeat tries again. */
  readonly onFailure: (error: unknown) => void;
}

type Files = Pick<BirdProcess, "heartbeatFile" | "withdrawalFile" | "socket">;

export class Watchdog {
  readonly #files: Files;
  readonly #clock: Clock;
  readonly #listeners: WatchdogListeners;
  #timer: Timer | undefined;
  /** Name of the running shell. */
  #shell: string | undefined;
  #count = 0;
  #failure: string | undefined;

  constructor(files: Files, clock: Clock, listeners: WatchdogListeners) {
    this.#files = files;
    this.#clock = clock;
    this.#listeners = listeners;
  }

  get isOn(): boolean {
    return this.#timer !== undefined;
  }

  /** Takes the place of an earlier run's shell. */
  start(): void {
    const renew = () => this.#renew(bgpLimits.servedWithoutAgentSeconds);
    this.#timer ??= every(heartbeatMs, this.#clock, renew);
    renew();
  }

  /** Ends the shell without a withdrawal. */
  stop(): void {
    this.#cancel();
    rmSync(this.#files.heartbeatFile, { force: true });
  }

  /** Leaves the shell running, with the time for a restart of the agent. */
  close(): void {
    if (this.isOn) this.#renew(bgpLimits.servedAfterStopSeconds);
    this.#cancel();
  }

  /**
   * Returns true if it has removed a withdrawal, so that BIRD needs a reload. A withdrawal stays until `start`, because
   * until then the table may have the addresses of an earlier run.
   */
  endWithdrawal(): boolean {
    const { withdrawalFile } = this.#files;
    if (!this.isOn || !existsSync(withdrawalFile)) return false;
    // The shell that wrote it has ended, and the addresses must never be announced without one.
    this.#shell = undefined;
    this.start();
    rmSync(withdrawalFile, { force: true });
    return true;
  }

  #cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#shell = undefined;
  }

  #renew(seconds: number): void {
    const { heartbeatFile } = this.#files;
    const name = this.#shell ?? randomUUID();
    try {
      // Without a flush, which could block the agent: the file means nothing after a boot.
      writeFileSync(`${heartbeatFile}.new`, `${name} ${this.#count++} ${seconds}\n`, { mode: 0o600 });
      renameSync(`${heartbeatFile}.new`, heartbeatFile);
      if (this.#shell === undefined) this.#spawn(name);
    } catch (error) {
      this.#fail(error);
    }
  }

  #spawn(name: string): void {
    const { heartbeatFile, withdrawalFile, socket } = this.#files;
    const args = ["-c", script, "bird-watchdog", name, heartbeatFile, withdrawalFile, rejectServed, socket];
    const child = spawn("sh", args, { detached: true, env: { PATH: birdPath }, stdio: "ignore" });
    this.#shell = name;
    child.unref();
    child.once("error", (error) => this.#fail(error));
    child.once("close", () => {
      if (this.#shell !== name) return;
      this.#shell = undefined;
      if (existsSync(withdrawalFile)) this.#listeners.onEnded();
    });
  }

  #fail(error: unknown): void {
    if (messageOf(error) !== this.#failure) this.#listeners.onFailure(error);
    this.#failure = messageOf(error);
  }
}
