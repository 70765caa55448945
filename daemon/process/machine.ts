/**
 * Tells a machine from its copies by two ids: the one that systemd gives an
 * installation (machine-id(5)), and the one that firmware or hypervisor give the hardware (SMBIOS, device tree). Either may be
 * missing, and is then ignored.
 *
 * Some clouds give a machine a new hardware id at each start. They keep its network adapters, which a copy does not get.
 */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { FabricError } from "../../base/errors/index.ts";
import { makeDirectory, writeWhole } from "../../base/files/index.ts";
import { parseJson } from "../../base/text/index.ts";

export interface Machine {
  readonly installation?: string;
  readonly hardware?: string;
  /** The permanent MAC addresses of the network adapters, sorted. Absent up to 0.8.0. */
  readonly adapters?: string | undefined;
  /** True if the id of the installation may not outlast this boot, as on a read-only root. */
  readonly isTransient?: boolean;
}

const files = {
  installation: ["/etc/machine-id", "/var/lib/dbus/machine-id"],
  hardware: ["/sys/class/dmi/id/product_uuid", "/sys/firmware/devicetree/base/serial-number"],
} as const;

/** The node's record is beside its certificate, so that both are removed together. */
export const machinePaths = {
  node: (dataDir: string) => join(dataDir, "identity", "machine.json"),
  server: (dataDir: string) => join(dataDir, "server-machine.json"),
};

export function thisMachine(): Machine {
  const first = (paths: readonly string[]) => paths.map(readText).find((text) => text !== "");
  const installation = first(files.installation);
  const hardware = first(files.hardware);
  const adapters = adapterAddresses();
  const [lasting, transient] = ["/etc", "/run"].map((at) =>
    statSync(`${at}/machine-id`, { throwIfNoEntry: false }),
  );
  const isTransient =
    transient !== undefined && transient.dev === lasting?.dev && transient.ino === lasting.ino;
  return {
    ...(installation && { installation }),
    ...(hardware && { hardware }),
    ...(adapters && { adapters }),
    ...(isTransient && { isTransient }),
  };
}

/** Leaves out virtual links, and addresses that are random or were set (sysfs-class-net, `addr_assign_type`). */
function adapterAddresses(): string {
  const folder = "/sys/class/net";
  const links = existsSync(folder) ? readdirSync(folder).map((name) => join(folder, name)) : [];
  const addresses = links
    .filter((link) => existsSync(join(link, "device")) && readText(join(link, "addr_assign_type")) === "0")
    .map((link) => readText(join(link, "address")));
  return [...new Set(addresses)].toSorted().join();
}

/** Compares only the ids that both have. */
export function isSameMachine(recorded: Machine, current: Machine): boolean {
  const keys = recorded.isTransient ? (["hardware"] as const) : (["installation", "hardware"] as const);
  return keys.every((key) => !recorded[key] || !current[key] || recorded[key] === current[key]);
}

/** True if the installation and the adapters are those of the record, whatever the hardware id is. */
export function hasOnlyNewHardware(recorded: Machine, current: Machine): boolean {
  return (["installation", "adapters"] as const).every(
    (key) => current[key] && current[key] === recorded[key],
  );
}

/**
 * A container has no id of an installation, and its volume moves between machines without a person. So does an
 * installation that keeps its adapters. Either may still be a copy, so its node starts without its previous addresses.
 */
export function needsOperator(recorded: Machine, current: Machine): boolean {
  if (current.installation === undefined || hasOnlyNewHardware(recorded, current)) return false;
  return !isSameMachine(recorded, current);
}

export function copiedMachine(dataDir: string): FabricError {
  return new FabricError(
    "DAEMON_MACHINE_COPIED",
    `${dataDir} comes from a machine with another machine id or hardware, so Heddle serves nothing; if this is that machine, or replaces it for good, run \`heddle recover machine --moved\`; if it is a further one, run \`heddle recover machine --new\`, and join with a token`,
  );
}

/** Servers of 0.6.0 have only the record of their agent. A damaged record counts as none. */
export function isCopied(dataDir: string, current = thisMachine()): boolean {
  const recorded = readMachine(machinePaths.server(dataDir)) ?? readMachine(machinePaths.node(dataDir));
  // A server cannot start without its previous vote and store, so its adapters are not enough.
  const isServer = existsSync(join(dataDir, "store.sqlite"));
  return (
    recorded !== undefined &&
    needsOperator(recorded, isServer ? { ...current, adapters: undefined } : current)
  );
}

/**
 * Precedes everything else in a server whose store, or its copy of the store, is in the data directory.
 * @throws DAEMON_MACHINE_COPIED
 */
export function assertOriginalServer(dataDir: string, current = thisMachine()): void {
  if (existsSync(join(dataDir, "store.sqlite")) && isCopied(dataDir, current)) throw copiedMachine(dataDir);
}

/** Returns the name that the node keeps when its host is renamed. It ends with the folder `identity`. */
export function keptNodeName(dataDir: string): string | undefined {
  const { name } = Object(parseJson(readText(join(dataDir, "node.json"))));
  return typeof name === "string" && existsSync(join(dataDir, "identity")) ? name : undefined;
}

/** Does nothing if the record is current. @throws FILES_DIRECTORY_FAILED, FILES_WRITE_FAILED */
export function writeMachine(path: string, machine: Machine): void {
  const text = JSON.stringify(machine);
  if (readText(path) === text) return;
  makeDirectory(dirname(path), 0o700);
  writeWhole(path, `${text}\n`, 0o600);
}

function readMachine(path: string): Machine | undefined {
  const value = parseJson(readText(path));
  return typeof value === "object" && value !== null ? value : undefined;
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8").replaceAll("\0", "").trim();
  } catch {
    return "";
  }
}
