/**
 * Finds the addresses whose containers have ended on other nodes. Pure.
 *
 * - A node's log names them (release-log.ts). Only addresses of that node count, so no node ends the flows of another.
 * - If the log has lost entries that were not read, any address of the node may have ended.
 * - A node that died has logged nothing. Its addresses have ended when another node claims them.
 *
 * The first content of each view is the starting point. After a restart that is the cache of the previous run, so the
 * changes in between are found, too.
 */
import { type Cidr, cidrContains, hostCidr, isIp, parseIp } from "../../addr/index.ts";
import type { ServiceViewItem } from "../../control/index.ts";
import type { RemoteRelease } from "../../overlay/index.ts";
import type { FabricView } from "../node/fabric-view.ts";
import { releaseLimits, reusedSuffix } from "./release-log.ts";

type Prefixes = FabricView["prefixes"];

export class RemoteReleases {
  readonly #self: string;
  /** Node → number of its entries that were read; undefined before the first content. */
  #counts: Map<string, number> | undefined;
  #holders = new Map<Cidr, string>();
  /** Prefixes without a holder, with their last one. */
  readonly #vacated = new Map<Cidr, string>();

  constructor(self: string) {
    this.#self = self;
  }

  /** Reads the logs that have changed. */
  logged(items: Iterable<ServiceViewItem>, prefixes: Prefixes): readonly RemoteRelease[] {
    const isFirst = this.#counts === undefined;
    this.#counts ??= new Map();
    const releases: RemoteRelease[] = [];
    for (const { node, service } of items) {
      const count = Number(service.meta["count"]);
      if (node.name === this.#self || !Number.isSafeInteger(count)) continue;
      const unread = count - (this.#counts.get(node.name) ?? 0);
      this.#counts.set(node.name, count);
      const held = (prefixes.get(node.name) ?? []).map(({ cidr }) => cidr);
      if (!isFirst && unread !== 0) releases.push(...readLog(service.tags, unread, held));
    }
    return releases;
  }

  /** Reads the address plan. A claim that only disappears ends nothing: servers that lost their store restore it. */
  claimed(prefixes: Prefixes): readonly RemoteRelease[] {
    const previous = this.#holders;
    const releases: RemoteRelease[] = [];
    this.#holders = new Map();
    for (const [node, held] of prefixes)
      for (const { cidr } of held) {
        const before = previous.get(cidr) ?? this.#vacated.get(cidr) ?? node;
        if (before !== node && before !== this.#self) releases.push({ cidr, isReused: true });
        this.#holders.set(cidr, node);
        this.#vacated.delete(cidr);
        previous.delete(cidr);
      }
    for (const [cidr, node] of previous) this.#vacated.set(cidr, node);
    for (const oldest of this.#vacated.keys())
      if (this.#vacated.size > releaseLimits.vacatedMax) this.#vacated.delete(oldest);
    return releases;
  }
}

/** `unread` is negative if the node has lost its journal. */
function readLog(tags: readonly string[], unread: number, held: readonly Cidr[]): readonly RemoteRelease[] {
  if (unread < 0 || unread > tags.length) return held.map((cidr) => ({ cidr, isReused: true }));
  return tags.slice(-unread).flatMap((tag) => {
    const text = tag.replace(reusedSuffix, "");
    if (!isIp(text)) return [];
    const ip = parseIp(text);
    return held.some((cidr) => cidrContains(cidr, ip))
      ? [{ cidr: hostCidr(ip), isReused: text !== tag }]
      : [];
  });
}
