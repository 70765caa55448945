/**
 * The contents of one network namespace, without rules for their changes. Entries are stored by key, so a `put`
 * is one Map write, and the cost for 10,000 nodes stays linear.
 */
import type { Mac } from "../../../base/addr/index.ts";
import { localTable, mainTable } from "../../../kernel/entries.ts";
import type { EventFeed } from "../../../kernel/event-feed.ts";
import type {
  Address,
  EntryChange,
  FdbEntry,
  KernelTopic,
  Link,
  LinkDetail,
  Neighbour,
  Route,
  Rule,
} from "../../../kernel/index.ts";
import { kernelProtocol, ruleKey } from "./entry-keys.ts";
import { NftState } from "./nft-state.ts";
import { settingsOf } from "./sysctls.ts";

/** A link in the fake; `peer` is the other end of a veth, in any namespace. */
export interface MemoryLink {
  namespace: MemoryNamespace;
  index: number;
  name: string;
  mac: Mac;
  mtu: number;
  up: boolean;
  masterIndex?: number;
  hairpin?: true;
  alias?: string;
  detail: Exclude<LinkDetail, { kind: "veth" }> | { readonly kind: "veth" };
  peer?: MemoryLink;
}

/** The last table of a lookup; every namespace has a rule for it, although it is empty. */
const defaultTable = 253;

export class MemoryNamespace {
  readonly id: string;
  readonly links = new Map<number, MemoryLink>();
  readonly addresses = new Map<string, Address>();
  readonly routes = new Map<string, Route>();
  readonly rules = new Map<string, Rule>();
  readonly neighbours = new Map<string, Neighbour>();
  readonly fdb = new Map<string, FdbEntry>();
  readonly sysctls = new Map<string, string>();
  readonly nft = new NftState();
  readonly feeds = new Set<EventFeed>();
  /** False for a kernel started with `ipv6.disable=1`. */
  readonly hasIpv6: boolean;
  #nextIndex = 1;

  constructor(id: string, hasIpv6 = true) {
    this.id = id;
    this.hasIpv6 = hasIpv6;
    this.addLink({
      name: "lo",
      mac: "00:00:00:00:00:00" as Mac,
      mtu: 65536,
      up: false,
      detail: { kind: "other", type: "device" },
    });
    for (const family of hasIpv6 ? ([4, 6] as const) : ([4] as const)) {
      const tables = [
        [0, localTable],
        [32766, mainTable],
        ...(family === 4 ? [[32767, defaultTable]] : []),
      ] as const;
      for (const [priority = 0, table = 0] of tables) {
        const rule: Rule = { family, priority, table, protocol: kernelProtocol };
        this.rules.set(ruleKey(rule), rule);
      }
    }
  }

  addLink(fields: Omit<MemoryLink, "index" | "namespace">, requestedIndex?: number): MemoryLink {
    const isFree = requestedIndex !== undefined && !this.links.has(requestedIndex);
    const index = isFree ? requestedIndex : this.#nextIndex++;
    this.#nextIndex = Math.max(this.#nextIndex, index + 1);
    const link = { ...fields, index, namespace: this };
    this.links.set(index, link);
    return link;
  }

  linkNamed(name: string): MemoryLink | undefined {
    for (const link of this.links.values()) if (link.name === name) return link;
    return undefined;
  }

  /** Notifies every feed except those in `except`. */
  changed(topic: KernelTopic, except?: ReadonlySet<EventFeed>): void {
    for (const feed of this.feeds) if (!except?.has(feed)) feed.change(topic);
  }

  changedLink(topic: "link" | "sysctl", index: number): void {
    for (const feed of this.feeds) feed.changeLink(topic, index);
  }

  /** Notifies every feed of one entry. */
  changedEntry(topic: KernelTopic, entry: EntryChange): void {
    for (const feed of this.feeds) feed.change(topic, () => entry);
  }
}

/** Removes every entry that matches the predicate; returns true when there was one. */
export function dropEntries<T>(entries: Map<string, T>, isGone: (entry: T) => boolean): boolean {
  const before = entries.size;
  for (const [key, entry] of entries) if (isGone(entry)) entries.delete(key);
  return entries.size < before;
}

/** The link as reads return it. */
export function viewOf(link: MemoryLink): Link {
  const detail: LinkDetail =
    link.detail.kind === "veth" ? { kind: "veth", peerIndex: link.peer?.index ?? 0 } : link.detail;
  return {
    index: link.index,
    name: link.name,
    mac: link.mac,
    mtu: link.mtu,
    up: link.up,
    ...(link.masterIndex === undefined ? {} : { masterIndex: link.masterIndex }),
    ...(link.hairpin ? { hairpin: true } : {}),
    ...(link.alias === undefined ? {} : { alias: link.alias }),
    settings: settingsOf(link.namespace, link.name),
    detail,
  };
}
