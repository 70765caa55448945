/**
 * Decides what `heddle init` and `heddle join` change on a machine, or why they refuse it. Pure.
 *
 * Always holds: the plan depends only on what the machine shows, and no file records the progress. The changes are in such
 * an order that the machine is accepted after each of them, so a command that was killed continues where it stopped. In
 * particular the settings, which name the command, are written before a unit can create any data.
 */
import type { ProcessStatus } from "../../api/index.ts";
import type { FabricError } from "../../base/errors/index.ts";
import type { Role } from "../../daemon/index.ts";
import { labelOf, refused, type Settings, type SetupCommand } from "./settings.ts";

export const adminTokenPath = "/etc/heddle/admin.token";
export const environmentPath = "/etc/heddle/environment";
export const backupTimer = "heddle-backup.timer";
export const unitOfCommand = {
  init: "heddle.service",
  join: "heddle-agent.service",
  server: "heddle.service",
} as const;

export interface UnitState {
  readonly isEnabled: boolean;
  readonly isActive: boolean;
}

export interface Machine {
  readonly settings: Settings;
  /** The value of HEDDLE_FAST_PATH in the units, which overrides the settings. */
  readonly fastPathVariable?: boolean | undefined;
  readonly dataDir: string;
  readonly runDir: string;
  /** Undefined while no agent responds. */
  readonly status: ProcessStatus | undefined;
  /** True if the settings changed after the running process had started. */
  readonly hasNewerSettings: boolean;
  readonly hasStore: boolean;
  /** True if the servers have admitted this machine, and it has not joined their etcd yet. */
  readonly isInvited?: boolean;
  /** True if the servers have removed its member of etcd, whose files are still there. */
  readonly isFormerServer?: boolean;
  readonly hasJournal: boolean;
  /** The content of the node's certificate. */
  readonly certified: { readonly name: string; readonly fabric: string } | undefined;
  readonly hasAdminToken: boolean;
  readonly hasBackup: boolean;
  /** The roles of the running processes. */
  readonly roles: readonly Role[];
  readonly units: Readonly<Record<string, UnitState>>;
}

export interface Change {
  readonly kind:
    | "consul"
    | "secret"
    | "settings"
    | "store"
    | "certificate"
    | "enable"
    | "restart"
    | "start"
    | "token"
    | "server-token"
    | "admission"
    | "disable"
    | "docker-plugin"
    | "docker-dns"
    | "docker-restart";
  /** A path, a unit, or the name of a record in the store. */
  readonly target: string;
  readonly summary: string;
}

/** Keys that show another kind of set-up. */
const foreignKeys = {
  init: ["store", "server", "join-token", "insecure", "acl", "acl-initial-token-file"],
  join: ["store", "server", "join-token", "insecure", "grpc"],
  server: ["store", "server", "join-token", "insecure", "acl", "acl-initial-token-file"],
} as const;

const startOver =
  "keep it, or start over: `apt purge heddle` deletes Heddle's data on this machine, then install the package again";
const growWithoutInit =
  "it needs no `heddle init`, and `heddle token create` admits a further node, or a server with `--role server`";
const leaveFirst = "on one of several servers, `heddle server leave` makes it a node; otherwise ";

/** @throws CLI_SETUP_REFUSED unless the machine is new, or was set up by the same command */
export function assertSuits(command: SetupCommand, machine: Machine): void {
  const { settings, hasStore, hasJournal, certified, units, roles, dataDir } = machine;
  const ownUnit = unitOfCommand[command];
  const isNew = settings.owner === undefined;
  // A node can become a server, and its agent runs until then.
  const wasNode = command === "server" && certified !== undefined && !isNew && settings.owner !== "init";
  const changesRole = wasNode || (command === "join" && !isNew && machine.isFormerServer === true);
  const ownUnits: readonly string[] = changesRole ? Object.values(unitOfCommand) : [ownUnit];
  if (settings.owner !== undefined && settings.owner !== command && !changesRole)
    throw refused(
      command,
      `this machine was set up by ${labelOf(settings.owner)}; ${hasStore ? leaveFirst : ""}${startOver}`,
    );
  if (isNew && hasStore && command === "init")
    throw refused(
      command,
      `${dataDir} has the data of a server that was set up in another way; ${growWithoutInit}; ${startOver}`,
    );
  // `heddle join` gets the certificate before it writes the settings.
  if (isNew && (hasStore || hasJournal || (certified && command !== "join")))
    throw refused(
      command,
      `${dataDir} has the data of a ${hasStore ? "server" : "node"} that was set up in another way; ${startOver}`,
    );
  for (const [unit, { isEnabled, isActive }] of Object.entries(units)) {
    if (unit === backupTimer || (ownUnits.includes(unit) && !isNew) || !(isEnabled || isActive)) continue;
    const fix = isNew
      ? `run \`systemctl disable --now ${unit}\``
      : "manage this machine without this command";
    throw refused(command, `${unit} was ${isEnabled ? "enabled" : "started"} by hand; ${fix}`);
  }
  if (roles.length > 0 && !ownUnits.some((unit) => units[unit]?.isActive))
    throw refused(command, `heddle ${roles[0]} runs outside of systemd; stop it with \`heddle down\``);
  const key = foreignKeys[command].find((each) => isNew && settings.value(each) !== undefined);
  if (key) throw refused(command, `${settings.place(key)} sets ${key}; remove that line`);
}

/** A fabric that has replaced a lost authority has a new ID, and looks like another one. */
export function otherFabric(node: string): FabricError {
  return refused(
    "join",
    `this machine is node ${node} of another fabric; if \`heddle ca reset\` printed the token, add --force; otherwise ${startOver}`,
  );
}

/** @throws CLI_SETUP_REFUSED if the operator asks for a value that only a first start can apply */
export function assertUnchanged(
  command: SetupCommand,
  flag: string,
  current?: string,
  desired?: string,
): void {
  if (current !== undefined && desired !== undefined && desired !== current)
    throw refused(command, `this machine is already set up with ${flag} ${current}; omit the option`);
}

/** The records that an earlier run has created in the store. None is known while the server is not running. */
export interface StoreFacts {
  readonly hasJoinToken: boolean;
  /** False without a program of etcd. */
  readonly needsServerToken?: boolean;
}

export function planInit(machine: Machine, desired: Settings, store: StoreFacts): readonly Change[] {
  const changes: Change[] = [];
  // The operator may delete the file once the store has the token.
  if (!machine.hasStore && !machine.hasAdminToken)
    changes.push({
      kind: "secret",
      target: adminTokenPath,
      summary: "write the ACL token that has all rights",
    });
  changes.push(...startWith("init", machine, desired));
  if (!store.hasJoinToken)
    changes.push({
      kind: "token",
      target: "join token",
      summary: "create a token that admits further nodes",
    });
  if (store.needsServerToken)
    changes.push({
      kind: "server-token",
      target: "join token for servers",
      summary: "create a token that admits two further servers",
    });
  // After the join token, with which the server creates its authority.
  return [...changes, ...backups(machine)];
}

/** @param needsAdmission false if the machine has an invitation, or is a member */
export function planServerJoin(
  command: SetupCommand,
  machine: Machine,
  desired: Settings,
  needsAdmission: boolean,
): readonly Change[] {
  const changes: Change[] = [];
  if (needsAdmission)
    changes.push({
      kind: "admission",
      target: `${machine.dataDir}/etcd`,
      summary: "join the servers, and keep a copy of the store",
    });
  // A server reads its invitation only at its start.
  const hasNewerSettings = machine.hasNewerSettings || needsAdmission || machine.isInvited === true;
  changes.push(...startWith(command, { ...machine, hasNewerSettings }, desired));
  const target = unitOfCommand.join;
  if (machine.units[target]?.isEnabled)
    changes.push({ kind: "disable", target, summary: "disable it; containers stay connected" });
  return [...changes, ...backups(machine)];
}

function backups(machine: Machine): readonly Change[] {
  const changes: Change[] = [];
  if (!isRunning(machine.units[backupTimer]))
    changes.push({
      kind: "enable",
      target: backupTimer,
      summary: "enable hourly backups to /var/lib/heddle-backup",
    });
  if (!machine.hasBackup)
    changes.push({ kind: "start", target: "heddle-backup.service", summary: "make the first backup" });
  return changes;
}

export function planJoin(
  machine: Machine,
  desired: Settings,
  node: string,
  isOtherFabric = false,
): readonly Change[] {
  const { status, isFormerServer } = machine;
  if (isConnected(status) && !isOtherFabric && !isFormerServer) return startWith("join", machine, desired);
  const verb =
    machine.certified && !isOtherFabric ? "renew the certificate if necessary" : "get a certificate";
  return [
    { kind: "certificate", target: `${machine.dataDir}/identity`, summary: `${verb} for node ${node}` },
    // An agent reads its certificate only at its start.
    ...startWith("join", { ...machine, hasNewerSettings: true }, desired),
    ...(isFormerServer ? endOfServer(machine) : []),
  ];
}

function endOfServer({ units, dataDir }: Machine): readonly Change[] {
  const enabled = [unitOfCommand.server, backupTimer].filter((unit) => units[unit]?.isEnabled);
  return [
    ...enabled.map((target): Change => ({ kind: "disable", target, summary: "disable it" })),
    { kind: "store", target: `${dataDir}/etcd`, summary: "delete this machine's copy of the store" },
  ];
}

export function isConnected(status: ProcessStatus | undefined): boolean {
  return status?.components.some(({ name, state }) => name === "server" && state === "ok") ?? false;
}

/** Returns the datacenter of the agent's server, if the agent has another one. */
export function otherDatacenter(status: ProcessStatus | undefined): string | undefined {
  const name = status?.components.find(({ name }) => name === "datacenter")?.details?.["ofServer"];
  return typeof name === "string" ? name : undefined;
}

/** True if the server admits no node before `heddle recover finish`. */
export function awaitsRecovery(status: ProcessStatus | undefined): boolean {
  const server = status?.components.find(({ name }) => name === "server");
  return server?.details?.["errorCode"] === "IPAM_RECOVERING";
}

/** Returns the changes after which the unit of the command runs with the desired settings. */
function startWith(command: SetupCommand, machine: Machine, desired: Settings): readonly Change[] {
  const { settings, units, hasNewerSettings } = machine;
  const target = unitOfCommand[command];
  const isEdited = desired.text !== settings.text;
  const changes: Change[] = [];
  if (isEdited) {
    const keys = desired.keys.filter((key) => desired.value(key) !== settings.value(key));
    const edit = keys.length > 0 ? `set ${keys.join(", ")}` : "remove the settings that no longer apply";
    const isPlain = settings.inPlainLines().text === settings.text;
    const summary = isPlain ? edit : `rewrite it as plain lines of YAML, and ${edit}`;
    changes.push({ kind: "settings", target: desired.path, summary });
  }
  if (units[target]?.isActive && (isEdited || hasNewerSettings || machine.status === undefined))
    changes.push({ kind: "restart", target, summary: "restart it; containers stay connected" });
  if (!isRunning(units[target])) {
    const processes = command === "join" ? "the agent" : "the server and the agent";
    changes.push({ kind: "enable", target, summary: `start ${processes}, now and at every boot` });
  }
  return changes;
}

function isRunning(unit: UnitState | undefined): boolean {
  return unit?.isEnabled === true && unit.isActive;
}
