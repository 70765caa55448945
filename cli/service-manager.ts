/** The exchanges with systemd: a process reports that it is ready, and commands inspect and stop units. */
import { spawn, spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { FabricError } from "../base/errors/index.ts";
import { setSocketKeeper } from "../base/files/index.ts";

export const packagedUnits = ["heddle.service", "heddle-agent.service", "heddle-server.service"];
/** The run directory of the packaged units. */
export const packagedRunDir = "/run/heddle";

let onReady: (() => void) | undefined;

/**
 * Tells systemd that this process is ready (sd_notify(3)), so that units ordered after it start when it responds. Uses
 * systemd-notify, because Node has no Unix datagram sockets. Returns at once; does nothing without a service manager.
 */
export function notifyReady(env: NodeJS.ProcessEnv = process.env): void {
  if (!env["NOTIFY_SOCKET"]) return;
  onReady?.();
  const notifier = spawn("systemd-notify", ["--ready"], { env, stdio: "ignore" });
  notifier.on("error", (error) => process.stderr.write(`heddle: cannot notify systemd: ${error.message}\n`));
}

/**
 * Lets systemd keep the listening sockets across restarts, if the unit asks for that. A process that exits before
 * `notifyReady` closes them, because clients would otherwise wait for as long as the unit fails.
 */
export async function keepSockets(env: NodeJS.ProcessEnv = process.env): Promise<void> {
  const isAsked = env["HEDDLE_KEEP_SOCKETS"] === "1";
  if (!isAsked && !env["LISTEN_FDNAMES"]) return;
  const store = (await import("../kernel/index.ts")).DescriptorStore.open(env);
  // The sockets of the previous process would hold the ports.
  if (!store || !isAsked) return store?.releaseAll();
  setSocketKeeper(store);
  const releaseAll = () => store.releaseAll();
  process.once("exit", releaseAll);
  onReady = () => {
    process.off("exit", releaseAll);
    store.releaseUnused();
  };
}

/** Returns the unit whose main process this is. A process that only runs in a unit, such as that of sshd, has none. */
export function unitOf(pid: number): string | undefined {
  const groups = `/proc/${pid}/cgroup`;
  if (!hasSystemd() || !existsSync(groups)) return undefined;
  const unit = /\/([^/\n]+\.service)$/m.exec(readFileSync(groups, "utf8"))?.[1];
  return unit !== undefined && show(unit, "--property=MainPID") === `MainPID=${pid}` ? unit : undefined;
}

/** Returns the packaged units that are starting, or between two attempts to start. They may have no process right now. */
export function startingUnits(): readonly string[] {
  if (!hasSystemd()) return [];
  return packagedUnits.filter((unit) => {
    // One question for both, because a unit that fails at each start alternates between them.
    const state = show(unit, "--property=ActiveState,Job");
    return /^(?:ActiveState=(?:de)?activating|Job=\d)/m.test(state);
  });
}

/** Returns when the unit has stopped. @throws DAEMON_STOP_FAILED */
export function stopUnit(unit: string): void {
  change("stop", unit);
}

/** Returns when the unit is ready. @throws DAEMON_STOP_FAILED */
export function startUnit(unit: string): void {
  change("start", unit);
}

/** Keeps the unit from starting at boot. @throws DAEMON_STOP_FAILED */
export function disableUnit(unit: string): void {
  change("disable", unit);
}

function change(verb: "start" | "stop" | "disable", unit: string): void {
  const { status, stderr, error } = spawnSync("systemctl", [verb, "--", unit], { encoding: "utf8" });
  if (status === 0) return;
  const reason = error?.message ?? stderr.trim().split("\n")[0];
  throw new FabricError(
    "DAEMON_STOP_FAILED",
    `${verb} ${unit}: ${reason}; run \`systemctl ${verb} ${unit}\` as root`,
  );
}

/** See sd_booted(3). */
export function hasSystemd(): boolean {
  return existsSync("/run/systemd/system");
}

/** Returns lines of `NAME=VALUE`; none if systemd does not respond. */
export function show(unit: string, properties: string): string {
  const { status, stdout } = spawnSync("systemctl", ["show", properties, "--", unit], { encoding: "utf8" });
  return status === 0 ? stdout.trim() : "";
}
