/**
 * The facts about other nodes that must outlast a restart: a handshake ends the fallback to VXLAN for good, and an
 * answer at a private address allows further packets to it.
 *
 * Entries stay when a node leaves the view, which it also does while a lost store is recovered. The oldest ones make room.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { writeWhole } from "../../base/files/index.ts";
import { wireguardLimits } from "./limits.ts";

export interface Contact {
  /** A message of the node has arrived through WireGuard. */
  readonly hasMet?: true;
  /** The underlay address at which the node has answered through VXLAN. */
  readonly answeredAt?: string;
}

/** The entry that stands for all nodes without one of their own. */
const everyOther = "*";

export function contactsPath(dataDir: string): string {
  return join(dataDir, "wireguard-contacts.json");
}

export class Contacts {
  readonly #path: string | undefined;
  readonly #byNode: Map<string, Contact>;
  #isSaved = true;

  /** Without a directory, the contacts are only in memory. */
  constructor(dataDir?: string) {
    this.#path = dataDir && contactsPath(dataDir);
    this.#byNode = this.#path ? read(this.#path) : new Map();
  }

  of(node: string): Contact {
    return this.#byNode.get(node) ?? this.#byNode.get(everyOther) ?? {};
  }

  note(node: string, news: Contact): void {
    const known = this.of(node);
    const next = { ...known, ...news };
    if (next.hasMet === known.hasMet && next.answeredAt === known.answeredAt) return;
    this.#byNode.delete(node);
    this.#byNode.set(node, next);
    const oldest = this.#byNode.keys().find((name) => name !== everyOther) ?? "";
    if (this.#byNode.size > wireguardLimits.contactsMax) this.#byNode.delete(oldest);
    this.#isSaved = false;
  }

  /** @throws FILES_WRITE_FAILED; the next call tries again */
  save(): void {
    if (this.#isSaved || !this.#path) return;
    writeWhole(this.#path, `${JSON.stringify(Object.fromEntries(this.#byNode))}\n`, 0o600);
    this.#isSaved = true;
  }
}

/** A damaged file may have named any node, so no node may fall back to VXLAN. */
function read(path: string): Map<string, Contact> {
  if (!existsSync(path)) return new Map();
  try {
    return new Map(Object.entries(JSON.parse(readFileSync(path, "utf8"))));
  } catch {
    return new Map([[everyOther, { hasMet: true }]]);
  }
}
