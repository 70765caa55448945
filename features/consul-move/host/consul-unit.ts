/**
 * Gives Heddle the place of Consul's systemd unit. A stop, a mask or an alias would also stop the units that depend on it, so the
 * unit stays active for good: a drop-in makes it a stand-in that runs nothing and starts after Heddle, and then only Consul's
 * process is killed. See systemd.service(5) for `RemainAfterExit`, and for the prefix `-`, which makes any exit a success.
 */
import { execFile } from "node:child_process";
import {
  accessSync,
  constants,
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmdirSync,
  rmSync,
} from "node:fs";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { makeDirectory, writeWhole } from "../../../base/files/index.ts";
import { argumentsOf, sendSignal } from "../../../base/process/index.ts";
import { parseHostPort } from "../../../daemon/index.ts";
import type { ConsulUnit } from "../messages.ts";
import { refusal } from "../refusals.ts";
import type { ConsulSettings } from "./consul-settings.ts";
import { orUndefined } from "./places.ts";

const folder = "/etc/systemd/system";
const mark = "# Heddle has taken Consul's place. `heddle down --purge` removes this file.\n";

/** Consul's package restarts the unit at an upgrade and stops it at its removal, which would reach the units that depend on it. */
const standIn = `[Unit]
Description=Stand-in for Consul, whose clients Heddle serves
After=heddle.service heddle-agent.service
RefuseManualStop=yes
ConditionPathExists=
AssertPathExists=

[Service]
Type=simple
RemainAfterExit=yes
Restart=no
WatchdogSec=0
${"User Group WorkingDirectory EnvironmentFile PIDFile ExecCondition ExecStartPre ExecStart ExecStartPost ExecReload ExecStop ExecStopPost ".replaceAll(" ", "=\n")}ExecStart=-/bin/true
ExecReload=+/usr/bin/heddle reload
`;

/** The last two keep the stand-in after the removal of Consul's package, which disables and deletes the unit. */
function pathsOf(unit: string) {
  return {
    dropIn: `${folder}/${unit}.d/zz-heddle.conf`,
    wanted: `${folder}/multi-user.target.d/heddle-consul.conf`,
    copy: `${folder}/${unit}`,
  };
}

/** Returns the Consul agent that itself listens on its HTTP port in this network namespace. Source: proc(5). */
export function consulProcess({ listeners }: ConsulSettings): number | undefined {
  const { port } = parseHostPort("an address of Consul", listeners.http[0] ?? listeners.https[0] ?? ":0");
  const listening = new RegExp(
    `: \\w+:${port.toString(16).padStart(4, "0")} \\S+ 0A(?: +\\S+){5} +(\\d+)`,
    "gi",
  );
  const tables = ["tcp", "tcp6"].map((name) => orUndefined(() => readFileSync(`/proc/net/${name}`, "utf8")));
  const sockets = [...tables.join("").matchAll(listening)].map(([, inode]) => `socket:[${inode}]`);
  const listens = (pid: number) =>
    orUndefined(() => readdirSync(`/proc/${pid}/fd`))?.some((fd) =>
      sockets.includes(orUndefined(() => readlinkSync(`/proc/${pid}/fd/${fd}`)) ?? ""),
    );
  const [pid, another] = readdirSync("/proc")
    .map(Number)
    .filter((each) => each > 0 && argumentsOf(each)[1] === "agent" && listens(each));
  return another ? undefined : pid;
}

/**
 * Returns the unit that runs Consul, or that would start a stopped one, if Heddle can replace it.
 * @param known counts if Consul is stopped, or runs outside of a unit of its own, as in a container that this unit starts
 * @throws MOVE_REFUSED
 */
export async function findUnit(
  settings: ConsulSettings,
  isConsulUp: boolean,
  known = "consul.service",
): Promise<ConsulUnit | undefined> {
  const isWritable = orUndefined(() => accessSync(folder, constants.W_OK) ?? true);
  const pid = consulProcess(settings);
  if (!isWritable || !existsSync("/run/systemd/system") || (isConsulUp && !pid)) return undefined;
  const groups = orUndefined(() => readFileSync(`/proc/${pid}/cgroup`, "utf8")) ?? "";
  const around = /\/([^/\n]+\.service)(?:\/|$)/m.exec(groups)?.[1];
  // Consul may also be one of many processes in the unit of a supervisor.
  const isOwn = around && (around.includes("consul") || Number(await show(around, ["MainPID"])) === pid);
  const stopping = ["RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf"];
  const properties = ["Id", "LoadState", "SubState", ...stopping];
  const [name = "", load, state, ...stopped] = await show(isOwn ? around : known, properties);
  // A unit without a process has left its container to the engine, which may start it again.
  if (load !== "loaded" || (isConsulUp && !isOwn && state !== "running")) return undefined;
  const { copy, ...own } = pathsOf(name);
  const dependants = [...new Set(stopped.join(" ").split(" "))].filter(Boolean).sort();
  return { name, dependants, files: [...Object.values(own), ...(existsSync(copy) ? [] : [copy])] };
}

/** It can be repeated after a failure at any step. @throws MOVE_REFUSED, FILES_WRITE_FAILED */
export async function replaceUnit(unit: string, settings: ConsulSettings): Promise<void> {
  const { dropIn, wanted, copy } = pathsOf(unit);
  const write = (path: string, text: string) => {
    makeDirectory(dirname(path), 0o755);
    writeWhole(path, mark + text, 0o644);
  };
  write(dropIn, standIn);
  write(wanted, `[Unit]\nWants=${unit}\n`);
  const [original] = await show(unit, ["FragmentPath"]);
  if (!existsSync(copy)) write(copy, original ? readFileSync(original, "utf8") : "");
  await systemctl("daemon-reload");
  const [remains, start] = await show(unit, ["RemainAfterExit", "ExecStart"]);
  if (remains !== "yes" || !start?.includes("path=/bin/true "))
    throw refusal(
      `replace ${unit}: another file overrides ${dropIn}`,
      "remove that file; `systemctl cat` shows it",
    );
  // Any other signal could make Consul tell systemd that it stops. This fails if no process is left.
  await systemctl("kill", "--signal=KILL", "--", unit).catch(() => undefined);
  // A container is outside of the unit that has started it.
  const pid = consulProcess(settings);
  if (pid) sendSignal(pid, "SIGKILL");
  await systemctl("start", "--no-block", "--", unit);
}

/** Returns the steps. The unit runs Consul again from its next start on. @throws MOVE_REFUSED */
export async function restoreUnit(unit: string, isDryRun: boolean): Promise<string[]> {
  const own = Object.values(pathsOf(unit)).filter(hasMark);
  for (const path of isDryRun ? [] : own) {
    rmSync(path);
    if (dirname(path) !== folder) orUndefined(() => rmdirSync(dirname(path)));
  }
  if (own.length > 0 && !isDryRun && existsSync("/run/systemd/system")) await systemctl("daemon-reload");
  return own.map((path) => `rm ${path}`);
}

/** Returns false once Consul's own unit file is removed. */
export function isInstalled(unit: string): boolean {
  const roots = ["/etc", "/usr/local/lib", "/usr/lib", "/lib"];
  return roots.some((root) => hasMark(`${root}/systemd/system/${unit}`) === false);
}

function hasMark(path: string): boolean | undefined {
  return orUndefined(() => readFileSync(path, "utf8").startsWith(mark));
}

async function show(unit: string, properties: readonly string[]): Promise<(string | undefined)[]> {
  const shown = await systemctl("show", `--property=${properties.join()}`, "--", unit);
  return properties.map((name) => new RegExp(`^${name}=(.*)$`, "m").exec(shown)?.[1]);
}

async function systemctl(...words: readonly string[]): Promise<string> {
  try {
    return (await promisify(execFile)("systemctl", words, { timeout: 60_000 })).stdout;
  } catch (cause) {
    throw new FabricError("MOVE_REFUSED", `run systemctl ${words[0]}: ${messageOf(cause).trim()}`, { cause });
  }
}
