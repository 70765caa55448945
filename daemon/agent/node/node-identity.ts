/**
 * The node's identity: its name, its id and the MAC of its VXLAN device, created once and stored in the data directory.
 *
 * The node's blocks, leases and certificate depend on the name, so a renamed host keeps its node name. It becomes
 * another node, with a new id and MAC, when
 *
 * - `--node` sets another name and no container is attached (with attached containers the start is refused);
 * - the data directory was copied to another machine, which has another name and a token (a copy that could use the
 *   original's certificate is refused);
 * - the hardware id alone has changed; the node then keeps its name and its certificate;
 * - `node.json` or `identity/` was removed.
 *
 * Always holds: a new node starts without the previous node's lease. The exception is when containers of that node run
 * in this kernel, which proves that it is the same machine; then name and node lease stay. The blocks of the original node
 * stay its own until the servers reclaim them, so no address is used twice, even while the original runs. The node lease is
 * deleted first and the machine ids are written last: a crash in between leaves a node without addresses, which is
 * checked again at the next start.
 */

import { randomBytes, randomUUID } from "node:crypto";
import { existsSync, readFileSync, renameSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import {
  familyOf,
  type Ip,
  isNodeHostName,
  type Mac,
  parseMac,
  privateMac,
} from "../../../base/addr/index.ts";
import { FabricError, isFabricError, messageOf } from "../../../base/errors/index.ts";
import { makeDirectory, writeWhole } from "../../../base/files/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import { certifiedIdentity, isEphemeralIdentity } from "../../../control/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { isHostEnd } from "../../../overlay/index.ts";
import type { Store } from "../../../store/index.ts";
import type { Underlay } from "../../process/address/underlay.ts";
import type { Log } from "../../process/log.ts";
import {
  copiedMachine,
  hasOnlyNewHardware,
  isSameMachine,
  type Machine,
  machinePaths,
  needsOperator,
  thisMachine,
  writeMachine,
} from "../../process/machine.ts";
import { forgetNodeLease, nodeOfLease } from "./agent-journal.ts";

export interface NodeIdentity {
  readonly name: string;
  readonly id: string;
  readonly vtepMac: Mac;
}

export interface IdentityOptions {
  readonly dataDir: string;
  /** The name set by the operator. */
  readonly node?: string;
  /** A join token, which permits another name. */
  readonly joinToken?: string;
  /** Present if Kubernetes confirms the node's identity. */
  readonly cluster?: unknown;
  /** True if no certificate is used. */
  readonly insecure?: boolean;
  readonly kernel: Pick<Kernel, "links">;
  readonly journal: Store;
  readonly log: Pick<Log, "info" | "warn">;
  /** Default: this host. */
  readonly host?: { readonly name: string; readonly machine: Machine };
}

/** Files of earlier releases have no name. */
type Kept = Omit<NodeIdentity, "name"> & { readonly name?: string };

/** @throws DAEMON_OPTION_INVALID, DAEMON_NODE_RENAMED, DAEMON_MACHINE_COPIED, DAEMON_IDENTITY_DAMAGED, FILES_DIRECTORY_FAILED, FILES_WRITE_FAILED */
export async function nodeIdentity(options: IdentityOptions): Promise<NodeIdentity> {
  const { dataDir, journal, kernel, log, insecure = false, host = thisHost() } = options;
  const kept = readNode(dataDir);
  const machine = readMachine(dataDir);
  const certificate = insecure ? undefined : await certifiedIdentity(identityPath(dataDir));
  const certified = certificate?.name;
  const known = kept?.name ?? (await nodeOfLease(journal)) ?? certified;
  const attached = (await kernel.links()).filter(isHostEnd).length;
  // Containers of this node in this kernel prove that it is the same machine, whatever else changed.
  const isCopy = attached === 0 && machine !== undefined && !isSameMachine(machine, host.machine);
  const wantsOwnName = options.joinToken !== undefined && host.name.toLowerCase() !== known;
  const isRestarted = isCopy && !wantsOwnName && hasOnlyNewHardware(machine, host.machine);
  const isRemoved = kept ? kept.name !== undefined && !machine && !certified : known !== undefined;
  const usual = (isCopy && !isRestarted) || (isRemoved && attached === 0) ? host.name : (known ?? host.name);
  const name = parseNodeName(options.node ?? usual);
  const isRenamed = known !== undefined && name !== known;
  if (isRenamed && attached > 0) throw renamed(name, known, attached);
  const isOfOther = certified !== undefined && certified !== name;
  const joinsAnew = options.cluster !== undefined || (isOfOther && options.joinToken !== undefined);
  if (isCopy && certified !== undefined && !joinsAnew && needsOperator(machine, host.machine))
    throw copiedMachine(dataDir);
  if (isOfOther && (!isCopy || isRestarted) && options.joinToken === undefined)
    throw otherCertificate(name, certified);
  const isNew = kept === undefined || isCopy || isRemoved || isRenamed;
  if (isNew && attached === 0) await forgetNodeLease(journal);
  const node = isNew ? { id: randomUUID(), vtepMac: newMac(), name } : { ...kept, name };
  if (isNew || kept.name === undefined) writeNode(dataDir, node);
  if (isOfOther) setCertificateAside(dataDir, certified);
  if (isNew || machine === undefined || machine.isTransient)
    writeMachine(machinePaths.node(dataDir), host.machine);
  else if (isSameMachine(machine, host.machine) && host.machine.adapters !== machine.adapters)
    writeMachine(machinePaths.node(dataDir), { ...machine, adapters: host.machine.adapters });
  if (isRestarted) log.info({ node: name }, "the hardware id has changed; the node gets new address blocks");
  else if (isCopy)
    log.warn(
      { node: name, before: known },
      "the data directory was copied from another machine; the node gets a new identity",
    );
  // The old name of an ephemeral node may belong to its successor, and is forgotten by itself otherwise.
  else if (isRenamed && isEphemeralIdentity(certificate))
    log.info({ node: name, before: known }, "the new name creates a new node");
  else if (isRenamed)
    log.warn(
      { node: name, before: known },
      `the new name creates a new node; \`heddle node forget ${shellWord(known)}\` frees the addresses of the old one`,
    );
  else if (options.node === undefined && name !== host.name.toLowerCase())
    log.info(
      { node: name, host: host.name },
      "the host name differs from the node name; the node keeps its name unless --node sets another",
    );
  return node;
}

/** Creates a new MAC for the VXLAN device, because another node has the same one. */
export function renewVtepMac(dataDir: string, identity: NodeIdentity): NodeIdentity {
  const node = { ...identity, vtepMac: newMac() };
  writeNode(dataDir, node);
  return node;
}

function newMac(): Mac {
  return privateMac(randomBytes(6));
}

function thisHost(): { readonly name: string; readonly machine: Machine } {
  return { name: hostname().split(".")[0] ?? "", machine: thisMachine() };
}

/** @throws DAEMON_OPTION_INVALID */
export function parseNodeName(text: string): string {
  const name = text.toLowerCase();
  if (isNodeHostName(name)) return name;
  throw new FabricError(
    "DAEMON_OPTION_INVALID",
    `name this node ${JSON.stringify(name)}: expected letters, digits, hyphens and dots, at most 63; set a valid name with --node`,
  );
}

function renamed(name: string, known: string, attached: number): FabricError {
  return new FabricError(
    "DAEMON_NODE_RENAMED",
    `start node "${name}": this is node "${known}", and ${attached} container interfaces would lose their network; start it with --node ${known}, or stop the containers first`,
    { details: { node: name, known, attached } },
  );
}

function otherCertificate(name: string, certified: string): FabricError {
  return new FabricError(
    "DAEMON_NODE_RENAMED",
    `start node "${name}": its certificate belongs to node "${certified}"; start with --node ${certified}, or join again with --join-token`,
    { details: { node: name, known: certified } },
  );
}

/** Renames the certificate's directory instead of deleting it, because its key may be needed again. */
function setCertificateAside(dataDir: string, certified: string): void {
  renameSync(identityPath(dataDir), `${identityPath(dataDir)}.${certified}.${Date.now()}`);
}

const nodePath = (dataDir: string) => join(dataDir, "node.json");
const identityPath = (dataDir: string) => join(dataDir, "identity");

function writeNode(dataDir: string, node: NodeIdentity): void {
  makeDirectory(dataDir, 0o700);
  writeWhole(nodePath(dataDir), `${JSON.stringify(node)}\n`, 0o600);
}

function readNode(dataDir: string): Kept | undefined {
  const path = nodePath(dataDir);
  return readJson(path, (value) => {
    const { id, vtepMac, name } = value as Record<keyof NodeIdentity, unknown>;
    if (typeof id !== "string") throw damaged(path, "it has no id");
    return { id, vtepMac: parseMac(String(vtepMac)), ...(typeof name === "string" && { name }) };
  });
}

function readMachine(dataDir: string): Machine | undefined {
  return readJson(machinePaths.node(dataDir), (value) => value as Machine);
}

/** Returns undefined if the file does not exist. @throws DAEMON_IDENTITY_DAMAGED */
function readJson<T>(path: string, parse: (value: unknown) => T): T | undefined {
  if (!existsSync(path)) return undefined;
  try {
    return parse(JSON.parse(readFileSync(path, "utf8")));
  } catch (cause) {
    if (isFabricError(cause, "DAEMON_IDENTITY_DAMAGED")) throw cause;
    throw damaged(path, messageOf(cause), cause);
  }
}

function damaged(path: string, reason: string, cause?: unknown): FabricError {
  return new FabricError(
    "DAEMON_IDENTITY_DAMAGED",
    `read the node identity from ${path}: ${reason}; restore the file, or remove it to join as a new node`,
    { cause, details: { path } },
  );
}

/** Returns the addresses of a node under the names that Consul agents use. A public address is the one for other datacenters. */
export function taggedAddresses(underlay: Underlay, publicAddress?: Ip): Readonly<Record<string, string>> {
  const byFamily = (tag: string, ips: readonly Ip[]) =>
    Object.fromEntries(ips.map((ip) => [`${tag}_ipv${familyOf(ip)}`, ip]));
  const wan = publicAddress ? [...underlay, publicAddress] : underlay;
  return {
    lan: underlay[0],
    wan: publicAddress ?? underlay[0],
    ...byFamily("lan", underlay),
    ...byFamily("wan", wan),
  };
}
