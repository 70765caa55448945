/** Observes the machine that `heddle init` or `heddle join` is about to set up. Changes nothing. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { ApiClient, type ProcessStatus } from "../../api/index.ts";
import type { Ip } from "../../base/addr/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { readText } from "../../base/files/index.ts";
import { certifiedIdentity } from "../../control/index.ts";
import {
  apiSockets,
  copiedMachine,
  type HostPort,
  hostAddress,
  isCopied,
  journalPath,
  loadMemberPurge,
  memberDirectory,
  printHostPort,
  readJoinRecord,
  runningProcesses,
} from "../../daemon/index.ts";
import { configPath } from "../config/configured.ts";
import { checkRoot, serverAlone } from "../privileges.ts";
import { hasSystemd, packagedUnits, show } from "../service-manager.ts";
import {
  adminTokenPath,
  backupTimer,
  environmentPath,
  type Machine,
  type UnitState,
  unitOfCommand,
} from "./plan.ts";
import { listenersOf } from "./resources.ts";
import { refused, Settings, type SetupCommand } from "./settings.ts";

const backupDir = "/var/lib/heddle-backup";

/** @throws CLI_PERMISSION, CLI_SETUP_REFUSED, CLI_USAGE, DAEMON_MACHINE_COPIED, FILES_READ_FAILED, KERNEL_PERMISSION */
export async function observeMachine(command: SetupCommand): Promise<Machine> {
  assertCanSetUp(command);
  const hasFile = existsSync(configPath);
  const settings = new Settings(configPath, hasFile ? readText("", configPath) : "");
  const dataDir = settings.value("data-dir") ?? "/var/lib/heddle";
  const runDir = settings.value("run-dir") ?? "/run/heddle";
  const status = await statusIn(runDir);
  if (!status && isCopied(dataDir)) throw copiedMachine(dataDir);
  return {
    settings,
    fastPathVariable: fastPathVariable(),
    dataDir,
    runDir,
    status,
    hasNewerSettings: hasFile && status !== undefined && statSync(configPath).mtimeMs > status.startedAtMs,
    hasStore: existsSync(join(dataDir, "store.sqlite")),
    isInvited: readJoinRecord(dataDir).pending !== undefined,
    isFormerServer:
      existsSync(memberDirectory(dataDir)) && (await loadMemberPurge()).isMemberRemoved(dataDir),
    hasJournal: existsSync(journalPath(dataDir)),
    certified: await certifiedIdentity(join(dataDir, "identity")),
    hasAdminToken: existsSync(adminTokenPath),
    hasBackup: existsSync(backupDir) && readdirSync(backupDir).some((name) => name.endsWith(".snapshot")),
    roles: runningProcesses(runDir).map(({ role }) => role),
    units: Object.fromEntries([...packagedUnits, backupTimer].map((unit) => [unit, unitState(unit)])),
  };
}

/** Returns the address that this machine would have in the fabric of the server. @throws DAEMON_OPTION_INVALID */
export function addressOf({ dataDir, settings }: Machine, advertise?: string, server?: string): Promise<Ip> {
  return hostAddress({
    dataDir,
    advertise: advertise ?? settings.value("advertise"),
    grpc: listenersOf(settings)["grpc"],
    servers: server === undefined ? [] : [server],
  });
}

function assertCanSetUp(command: SetupCommand): void {
  const byHand = command === "join" ? "`heddle agent`" : "`heddle up`";
  checkRoot("set up this machine", serverAlone());
  if (!hasSystemd()) throw refused(command, `systemd does not run on this machine; run ${byHand} instead`);
  const unit = unitOfCommand[command];
  const state = show(unit, "--property=LoadState");
  if (state === "LoadState=masked")
    throw refused(command, `${unit} is masked; run \`systemctl unmask ${unit}\``);
  if (state !== "LoadState=loaded")
    throw refused(
      command,
      `systemd has no unit ${unit}; install Heddle's Debian or RPM package, or run ${byHand}`,
    );
  const variable = /^\s*(HEDDLE_(?:CONFIG|DATA_DIR|RUN_DIR|JOIN_TOKEN))=/m.exec(unitVariables())?.[1];
  if (variable)
    throw refused(
      command,
      `${environmentPath} sets ${variable}, which overrides ${configPath}; remove that line`,
    );
}

function unitVariables(): string {
  return existsSync(environmentPath) ? readText("", environmentPath) : "";
}

function fastPathVariable(): boolean | undefined {
  const value = [...unitVariables().matchAll(/^\s*HEDDLE_FAST_PATH=["']?(\w*)/gm)].at(-1)?.[1];
  return value === undefined ? undefined : value === "true" || value === "1";
}

function unitState(unit: string): UnitState {
  const properties = show(unit, "--property=UnitFileState,ActiveState");
  return {
    isEnabled: /^UnitFileState=enabled$/m.test(properties),
    isActive: /^ActiveState=(?:active|activating|reloading)$/m.test(properties),
  };
}

/** Connects to a socket of this host, whatever the environment says, and without the user's token. */
export function localClient(runDir: string, role: keyof typeof apiSockets): ApiClient {
  return new ApiClient({ kind: "unix", path: join(runDir, apiSockets[role]) });
}

/** Returns undefined while no agent responds. */
export async function statusIn(runDir: string): Promise<ProcessStatus | undefined> {
  try {
    return await localClient(runDir, "agent").status();
  } catch (error) {
    if (isFabricError(error, "API_UNREACHABLE") || isFabricError(error, "API_TIMEOUT")) return undefined;
    throw error;
  }
}

/** Opens each TCP port for a moment. `listeners` are by their key in the configuration file. @throws CLI_SETUP_REFUSED */
export async function assertPortsFree(
  command: SetupCommand,
  listeners: Readonly<Record<string, HostPort>>,
): Promise<void> {
  for (const [key, address] of Object.entries(listeners)) {
    const errno = await listenError(address);
    if (errno === undefined) continue;
    const fix = `set another address with the key ${key} in ${configPath}`;
    throw refused(
      command,
      errno === "EADDRINUSE"
        ? `another program listens on ${printHostPort(address)}; stop the program that \`ss -lntp\` shows there, or ${fix}`
        : `Heddle cannot listen on ${printHostPort(address)} (${errno}); ${fix}`,
    );
  }
}

function listenError({ ip, port }: HostPort): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code));
    server.listen(port, ip, () => server.close(() => resolve(undefined)));
  });
}
