/**
 * Runs programs for tests, to completion (`run`) or in the background (`start`). Keeps a bounded amount of
 * output. A Heddle process in the background is also judged by health/process-health.ts.
 */

import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { messageOf } from "../../base/errors/index.ts";
import { deadlineMs } from "../deadline.ts";
import { freeze } from "./freeze.ts";
import { findLeak } from "./health/descriptors.ts";
import { Health, ProcessJudge, witnessPath } from "./health/process-health.ts";
import { heddleCommand } from "./heddle.ts";
import { OutputFile } from "./output-file.ts";

// Both are generous for busy machines; neither is a limit under test.
/** The output of a program that runs to its end is its result, which must be whole. */
const resultBytesMax = 64 * 1024 * 1024;

export interface Finished {
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly input?: string;
  readonly timeoutMs?: number;
  readonly env?: Readonly<Record<string, string>>;
}

/** Runs a program and returns its result, whatever the exit status. */
export function tryRun(command: readonly string[], options: RunOptions = {}): Finished {
  const [program = "", ...args] = command;
  const result = spawnSync(program, args, {
    encoding: "utf8",
    input: options.input ?? "",
    timeout: options.timeoutMs ?? deadlineMs,
    killSignal: "SIGKILL",
    maxBuffer: resultBytesMax,
    env: { ...process.env, ...options.env },
  });
  if (result.error && result.status === null)
    throw new Error(`${command.join(" ")}: ${result.error.message}`);
  return { status: result.status ?? 128, stdout: result.stdout, stderr: result.stderr };
}

/** Runs a program that must succeed, and returns its standard output. */
export function run(command: readonly string[], options: RunOptions = {}): string {
  const { status, stdout, stderr } = tryRun(command, options);
  if (status !== 0) throw new Error(`${command.join(" ")}: status ${status}\n${stdout}${stderr}`);
  return stdout;
}

/** Runs a program to its end without blocking this process. */
export async function runAsync(command: readonly string[], options: RunOptions = {}): Promise<Finished> {
  const background = new Background(command, options.env ?? {}, resultBytesMax);
  const timer = setTimeout(() => background.kill("SIGKILL"), options.timeoutMs ?? deadlineMs);
  const status = await background.ended;
  clearTimeout(timer);
  return { status, stdout: background.stdout, stderr: background.stderr };
}

/** Returns the program if the command runs `heddle up`, `agent` or `server`, other than that of the previous release. */
function heddleIn(command: readonly string[]): string | undefined {
  return command.find(
    (word, index) =>
      /(?:^|\/)heddle$/.test(word) &&
      !/\/release-\d[^/]*\/cli\/heddle$/.test(word) &&
      ["up", "agent", "server"].includes(command[index + 1] ?? ""),
  );
}

/** Many tests kill a process several times, and then expect a status without problems. A test of crashes sends the signal itself. */
function forgetCrashes(command: readonly string[], heddle: string): void {
  const role = command[command.indexOf(heddle) + 1];
  const at = command.lastIndexOf("--run-dir");
  if (at >= 0) rmSync(`${command[at + 1]}/${role}.crashes`, { force: true });
}

/** A program in the background. */
export class Background {
  readonly #child: ChildProcess;
  readonly #stdout: OutputFile;
  readonly #stderr: OutputFile;
  readonly #health: Health | undefined;
  readonly #sent = new Set<string>();
  readonly command: string;
  /** Exit status, 128 when a signal ended it. */
  readonly ended: Promise<number>;
  #running = true;

  constructor(command: readonly string[], env: Readonly<Record<string, string>> = {}, keptMax?: number) {
    this.#stdout = new OutputFile(undefined, keptMax);
    const [program = "", ...args] = command;
    this.command = command.join(" ");
    const heddle = heddleIn(command);
    const health = heddle === undefined ? undefined : new Health(this.command, () => this.#observe());
    const judge = health && new ProcessJudge((fault) => health.add(fault));
    this.#health = health;
    this.#stderr = new OutputFile((text) => judge?.read(text));
    const variables = { ...process.env, ...env };
    // Another copy of Heddle may run where the witness is not visible.
    if (heddle === heddleCommand()[0])
      variables["NODE_OPTIONS"] =
        `${variables["NODE_OPTIONS"] ?? ""} --require ${JSON.stringify(witnessPath)}`;
    this.#child = spawn(program, args, {
      env: variables,
      stdio: ["ignore", this.#stdout.fd, this.#stderr.fd],
    });
    this.ended = new Promise((resolve) => {
      const end = (status: number) => {
        this.#running = false;
        for (const output of [this.#stdout, this.#stderr]) output.close();
        resolve(status);
      };
      this.#child.once("close", (status, signal) => {
        if (heddle && signal === "SIGKILL" && this.#sent.has(signal)) forgetCrashes(command, heddle);
        end(status ?? 128);
        if (signal === null) judge?.ended({ status: status ?? 128 }, this.stdout);
        else if (!this.#sent.has(signal)) judge?.ended({ signal }, this.stdout);
      });
      this.#child.once("error", (error) => {
        this.#stderr.add(error.message);
        end(127);
      });
    });
  }

  /** Declares that the test provokes a fault of this Heddle process on purpose, such as `/^ended by SIGKILL/`. */
  expectFault(pattern: RegExp): void {
    this.#health?.expect(pattern);
  }

  get stdout(): string {
    return this.#stdout.text;
  }

  get stderr(): string {
    return this.#stderr.text;
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  get running(): boolean {
    return this.#running;
  }

  kill(signal: NodeJS.Signals): void {
    if (!this.#running) return;
    this.#sent.add(signal);
    if (signal === "SIGSTOP") freeze(this.pid);
    else this.#child.kill(signal);
  }

  /** Sends SIGTERM, then SIGKILL after `graceMs`. */
  async stop(graceMs = 8_000): Promise<number> {
    const search = this.#searchLeak();
    if (search) await search;
    this.kill("SIGTERM");
    const timer = setTimeout(() => this.kill("SIGKILL"), graceMs);
    const status = await this.ended;
    clearTimeout(timer);
    return status;
  }

  /** Sends SIGKILL and waits for the exit. */
  async killHard(): Promise<void> {
    const search = this.#searchLeak();
    if (search) await search;
    this.kill("SIGKILL");
    await this.ended;
  }

  async #observe(): Promise<void> {
    await this.#searchLeak();
    this.#stderr.read();
  }

  /** Returns undefined unless descriptors look leaked. Tests rely on a signal that is sent before their next statement. */
  #searchLeak(): Promise<void> | undefined {
    if (!this.#health || !this.#running) return undefined;
    return findLeak(this.pid)?.then((leak) => (leak ? this.#health?.add(leak) : undefined));
  }
}

/** Pause between probes. It grows with the time already waited and after a slow probe, so that a long wait costs little CPU. */
const pauseMinMs = 5;
const pauseMaxMs = 1000;
const pauseShare = 1 / 15;
const pausePerProbe = 3;

/** Polls until `probe` returns a value. On timeout, throws with the description and the last error. */
export async function waitFor<T>(
  what: string,
  probe: () => Promise<T | undefined> | T | undefined,
  timeoutMs = deadlineMs,
): Promise<T> {
  const beganMs = performance.now();
  const endMs = beganMs + timeoutMs;
  let last: unknown;
  while (performance.now() < endMs) {
    const startMs = performance.now();
    try {
      const value = await probe();
      if (value !== undefined && value !== false) return value;
    } catch (error) {
      last = error;
    }
    const tookMs = performance.now() - startMs;
    const pauseMs = Math.max(pauseMinMs, tookMs * pausePerProbe, (startMs - beganMs) * pauseShare);
    await new Promise((resolve) => setTimeout(resolve, Math.min(pauseMs, pauseMaxMs)));
  }
  throw new Error(`waited ${timeoutMs} ms for ${what}${last instanceof Error ? `: ${last.message}` : ""}`);
}

/** Waits for the startup message that a process prints on standard output. Fails with its log if it ends first. */
export async function ready(process: Background, timeoutMs?: number): Promise<void> {
  const hasLine = () => process.stdout.includes("\n") || !process.running;
  await waitFor(`"${process.command}" to be ready`, hasLine, timeoutMs).catch((error: unknown) => {
    throw new Error(`${messageOf(error)}\n${process.stderr}`);
  });
  if (!process.running) throw new Error(`"${process.command}" ended:\n${process.stderr}`);
}
