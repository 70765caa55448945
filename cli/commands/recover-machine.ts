/**
 * `heddle recover machine` and `heddle recover addresses`: the operator's word on a machine that was copied, and on servers
 * that have moved. Access to the data directory is the right to give it, because no server can check a token then.
 */
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { basename, join } from "node:path";
import { parseIp } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { readText, writeWhole } from "../../base/files/index.ts";
import {
  isCopied,
  loadMember,
  machinePaths,
  memberDirectory,
  runningProcesses,
  thisMachine,
  writeMachine,
} from "../../daemon/index.ts";
import { configPath } from "../config/configured.ts";
import { exitSoon } from "../exit.ts";
import { print } from "../print.ts";
import {
  disableUnit,
  hasSystemd,
  packagedRunDir,
  packagedUnits,
  show,
  startUnit,
  stopUnit,
} from "../service-manager.ts";
import { adminTokenPath, backupTimer } from "../setup/plan.ts";
import { Settings } from "../setup/settings.ts";
import { stop } from "./down.ts";

interface Flags {
  readonly runDir: string;
  readonly dataDir: string;
  readonly json?: boolean;
}

const asidePrefix = "original.";

export async function recoverAddresses(texts: readonly string[], flags: Flags): Promise<void> {
  const { announceMoves } = await loadMember();
  const moves = await announceMoves(memberDirectory(flags.dataDir), texts.map(parseIp), systemClock);
  const lines = moves.map(({ name, to }) => `${name} is at ${to}`);
  const next =
    "etcd has its quorum again. A node that reaches no server needs a new address in its setting `server`.";
  print(flags, { moves }, () => [...lines, next].join("\n"));
}

export async function recoverMachine(
  flags: Flags & { readonly moved?: boolean; readonly new?: boolean },
): Promise<void> {
  if (flags.moved === flags.new)
    throw new FabricError(
      "CLI_USAGE",
      "recover this machine: give --moved if it replaces its original, or --new if it is a further machine",
    );
  try {
    if (existsSync(flags.dataDir)) accessSync(flags.dataDir, constants.W_OK);
  } catch (cause) {
    throw new FabricError(
      "CLI_PERMISSION",
      `change ${flags.dataDir}: permission denied; run the command as root`,
      { cause },
    );
  }
  try {
    await (flags.moved ? confirmMove(flags) : makeNew(flags));
  } finally {
    exitSoon();
  }
}

async function confirmMove(flags: Flags): Promise<void> {
  const { dataDir } = flags;
  const { copyError } = await loadMember();
  const refusal = await copyError(memberDirectory(dataDir), systemClock);
  if (refusal) throw refusal;
  const paths = Object.values(machinePaths)
    .map((pathIn) => pathIn(dataDir))
    .filter((path) => existsSync(path));
  if (paths.length === 0)
    throw new FabricError(
      "CLI_USAGE",
      `recover this machine: ${dataDir} has no identity; run this as root, or give --data-dir`,
    );
  for (const path of paths) writeMachine(path, thisMachine());
  const started = enabledUnits(flags, packagedUnits);
  for (const unit of started) startUnit(unit);
  const next = started.length > 0 ? `${started.join(" and ")} started` : "start Heddle";
  print(
    flags,
    { state: "moved", started },
    () => `This machine now replaces its original, which must stay off; ${next}.`,
  );
}

/** Deletes nothing, because a wrong answer could cost the only copy of a store. */
async function makeNew(flags: Flags): Promise<void> {
  const { dataDir, runDir } = flags;
  const names = readdirSync(dataDir).filter((name) => !name.startsWith(asidePrefix));
  const member = memberDirectory(dataDir);
  const { copyError, stopEtcd } = await loadMember();
  if (names.includes("store.sqlite") && !isCopied(dataDir) && !(await copyError(member, systemClock)))
    throw new FabricError(
      "CLI_USAGE",
      "recover this machine: it is a server, and nothing shows that it is a copy; use `heddle server leave` to remove a server",
    );
  for (const unit of enabledUnits(flags, [...packagedUnits, backupTimer])) {
    stopUnit(unit);
    disableUnit(unit);
  }
  for (const each of runningProcesses(runDir)) await stop(each);
  await stopEtcd(member, systemClock);
  const aside = join(dataDir, `${asidePrefix}${Date.now()}`);
  mkdirSync(aside, { mode: 0o700 });
  if (runDir === packagedRunDir) setSettingsAside(aside);
  // The records of the machine go last, so that a command that was killed leaves a copy that is still refused.
  const isRecord = (name: string) =>
    Number(["identity", basename(machinePaths.server(dataDir))].includes(name));
  for (const name of names.toSorted((a, b) => isRecord(a) - isRecord(b)))
    if (existsSync(join(dataDir, name))) renameSync(join(dataDir, name), join(aside, name));
  print(
    flags,
    { state: "new", aside },
    () => `This machine is in no fabric now. The original's data and secrets are in ${aside}; delete that folder.
Remove the containers that were copied with the machine, because they would share the names of the original's.
Give the machine a host name of its own, and then join with a token from \`heddle token create\`.`,
  );
}

/** `heddle init` would otherwise give a new fabric the original's token. */
function setSettingsAside(aside: string): void {
  const keep = (path: string) => writeWhole(join(aside, basename(path)), readText("", path), 0o600);
  if (existsSync(adminTokenPath)) {
    keep(adminTokenPath);
    rmSync(adminTokenPath);
  }
  const settings = existsSync(configPath) ? new Settings(configPath, readText("", configPath)) : undefined;
  if (!settings?.owner) return;
  keep(configPath);
  writeWhole(configPath, settings.withoutBlock(), statSync(configPath).mode & 0o777);
}

function enabledUnits({ runDir }: Flags, units: readonly string[]): readonly string[] {
  if (runDir !== packagedRunDir || !hasSystemd()) return [];
  return units.filter((unit) => show(unit, "--property=UnitFileState") === "UnitFileState=enabled");
}
