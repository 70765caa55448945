/**
 * Runs a process: prints its addresses once, reloads settings on SIGHUP, and stops on SIGTERM or SIGINT. SIGHUP never stops
 * it, because containers and DNS still need the process after a terminal is closed.
 */

import type { Cidr } from "../../base/addr/index.ts";
import { systemClock, waitAtMost } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { type Fault, messageOf } from "../../base/errors/index.ts";
import { logsToJournal, printable, socketKeeper } from "../../base/files/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { claimRole, FaultWatch, type ProcessLog, type Role } from "../../daemon/index.ts";
import { checkCapabilities } from "../../kernel/index.ts";
import type { Reread } from "../config/configured.ts";
import { exitSoon } from "../exit.ts";
import type { ProcessFlags } from "../options.ts";
import { serverAlone } from "../privileges.ts";
import { nameProcess } from "../process-name.ts";
import { type ReloadResult, removeReloadResult, writeReloadResult } from "../reload-result.ts";
import { notifyReady } from "../service-manager.ts";
import { table } from "../table.ts";

export { recordRefusal } from "../../daemon/index.ts";

/** Time that a start may still take after the signal to stop, while clients wait in kept sockets. */
const startAfterSignalMs = 3000;

export interface Running {
  /** The reason why the node has not joined a fabric yet. */
  readonly notJoined?: string | undefined;
  /** Address ranges of the containers. */
  readonly containerPools?: readonly Cidr[];
  /** Resolves with an error if the process cannot go on. */
  readonly failure?: Promise<unknown>;
  stop(): Promise<void>;
}

/** Shorter than the 10 s after which the units kill the process. */
const stopMaxMs = 8000;

export interface ProcessPlan<Flags, Options> {
  readonly role: Role;
  readonly flags: Flags;
  readonly reread: Reread<Flags>;
  readonly log: ProcessLog;
  /** Validates the flags. */
  readonly optionsOf: (flags: Flags) => Options;
  readonly start: (options: Options) => Promise<Running>;
  /** Flags that a reload applies without a restart. Each function returns true if it applied the new value. */
  readonly live: Readonly<Partial<Record<keyof Flags, (next: Options, running: Options) => boolean>>>;
  readonly where: Readonly<Record<string, string>>;
  readonly hint?: string;
  /** Mistakes in the configuration with which the process runs all the same. */
  readonly problems?: readonly Fault[];
}

export async function runProcess<Flags extends ProcessFlags, Options>(
  plan: ProcessPlan<Flags, Options>,
): Promise<void> {
  const { role, flags, optionsOf, hint = "" } = plan;
  const options = optionsOf(flags);
  if (role !== "server") checkCapabilities(`start heddle ${role}`, serverAlone());
  const giveBack = claimRole(flags.runDir, role);
  nameProcess();
  logWarnings(plan.log);
  const faults = new FaultWatch({
    role,
    runDir: flags.runDir,
    log: plan.log,
    clock: systemClock,
    isUnattended: logsToJournal(),
  }).install();
  beforeStopSignal(() => faults.stopping());
  const { reload, configuration } = reloader(plan, options);
  const onHangup = () => detach("reload the settings", reload());
  process.on("SIGHUP", onHangup);
  // Clock timers do not keep a process alive, and a process without clients has no other handles.
  const alive = setInterval(() => undefined, 60_000);
  try {
    const starting = plan.start({ ...options, configuration, faults });
    const early = socketKeeper() && signalledDuring(starting);
    const running = await starting.catch((error: unknown) => {
      faults.failedToStart(error);
      throw error;
    });
    const stopRequested = early ?? signalled();
    const readyMs = Math.round(process.uptime() * 1000);
    const { notJoined, containerPools: pools = [] } = running;
    const where = { ...plan.where, ...(pools.length > 0 && { "container addresses": pools.join(", ") }) };
    if (flags.json)
      process.stdout.write(
        `${JSON.stringify({ role, pid: process.pid, readyMs, ...where, ...(notJoined && { notJoined }) })}\n`,
      );
    else {
      const state = notJoined
        ? `is running, but has not joined the fabric: ${printable(notJoined)}`
        : `is ready after ${formatDuration(readyMs)}`;
      process.stdout.write(
        `heddle ${role} ${state}\n\n${table(["ENDPOINT", "ADDRESS"], Object.entries(where))}\n${hint}`,
      );
    }
    notifyReady();
    const failure = await Promise.race([stopRequested, running.failure ?? stopRequested]);
    if (failure) faults.failed(failure);
    // Without a quorum, each farewell to the store waits for its timeout. A process may end at any step.
    const hasStopped = await waitAtMost(
      systemClock,
      stopMaxMs,
      running.stop().then(() => true),
    );
    if (!hasStopped)
      plan.log.warn(
        {},
        "the stop takes too long, for example without the store; leaving out the remaining steps",
      );
    if (failure) throw failure;
  } finally {
    clearInterval(alive);
    process.off("SIGHUP", onHangup);
    removeReloadResult(flags.runDir, role);
    giveBack();
    // The clients of kept sockets wait for the next process.
    exitSoon(socketKeeper() ? 0 : undefined);
  }
}

/** Node prints its own warnings as plain lines, which would break a log in JSON. Deprecations concern only developers. */
function logWarnings(log: ProcessLog): void {
  process.removeAllListeners("warning");
  process.on("warning", ({ name, message }) =>
    log[name === "DeprecationWarning" ? "debug" : "warn"]({ warning: name }, message),
  );
}

/** Applies all changed settings or none. Reports the settings that need a restart at every reload until the restart. */
function reloader<Flags extends ProcessFlags, Options>(
  { role, flags, reread, log, optionsOf, live, problems = [] }: ProcessPlan<Flags, Options>,
  running: Options,
) {
  const current = new Map<string, unknown>(Object.entries(flags));
  let result: ReloadResult = { reloads: 0, needRestart: [] };
  const use = (next: Flags) => {
    const options = optionsOf(next);
    log.level = next.logLevel;
    current.set("logLevel", next.logLevel);
    for (const [name, take] of Object.entries(live) as [
      string,
      (next: Options, running: Options) => boolean,
    ][])
      if (take(options, running)) current.set(name, next[name as keyof Flags]);
    const names = new Set([...current.keys(), ...Object.keys(next)]);
    return [...names]
      .filter((name) => JSON.stringify(current.get(name)) !== JSON.stringify(next[name as keyof Flags]))
      .map(flagName);
  };
  const publish = () => {
    try {
      writeReloadResult(flags.runDir, role, result);
    } catch (error) {
      log.error({ error }, "record the result of a reload");
    }
  };
  publish();
  return {
    async reload(): Promise<void> {
      try {
        const needRestart = await reread(use);
        result = { reloads: result.reloads + 1, needRestart };
        log.info({}, "settings and certificates reloaded");
        if (needRestart.length > 0) log.warn({ settings: needRestart }, "changed settings need a restart");
      } catch (error) {
        result = { ...result, reloads: result.reloads + 1, refusal: messageOf(error) };
        log.error({ error }, "reload failed; the previous settings stay in use");
      }
      publish();
    },
    configuration() {
      const { refusal, needRestart } = result;
      if (refusal !== undefined)
        return {
          problems: [...problems, { summary: `the last reload failed, and a restart would too: ${refusal}` }],
          notes: [],
        };
      return {
        problems,
        notes: needRestart.length > 0 ? [`restart heddle ${role} to apply ${needRestart.join(", ")}`] : [],
      };
    },
  };
}

function flagName(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** Calls the listener at SIGTERM and SIGINT, without changing what these signals do. */
function beforeStopSignal(listener: () => void): void {
  for (const signal of ["SIGTERM", "SIGINT"] as const)
    process.once(signal, () => {
      listener();
      if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
    });
}

/**
 * Resolves at the first SIGTERM or SIGINT. A second signal, or one before this call, ends the process at once. That is safe,
 * because every process can recover from a crash.
 */
function signalled(): Promise<void> {
  return new Promise((resolve) => {
    process.once("SIGTERM", () => resolve());
    process.once("SIGINT", () => resolve());
  });
}

/** Like `signalled`, but lets the start finish first, because the process has already read queries from its sockets. */
async function signalledDuring(starting: Promise<unknown>): Promise<void> {
  await signalled();
  const late = setTimeout(() => process.kill(process.pid, "SIGTERM"), startAfterSignalMs);
  await starting.catch(() => undefined);
  clearTimeout(late);
}
