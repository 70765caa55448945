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
import { type Cidr, cidrContains, hostCidr } from "../../base/addr/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import type { RemoteRelease } from "./kernel/index.ts";
import { type PublishedLog, releasedAddresses, releaseLimits } from "./release-log.ts";

type Prefixes = FabricView["prefixes"];

export class RemoteReleases {
  readonly #self: string;
  /** Node → its log, and the number of entries that were read; undefined before the first content. */
  #positions: Map<string, { readonly log: string; readonly count: number }> | undefined;
  #holders = new Map<Cidr, string>();
  /** Prefixes without a holder, with their last one. */
  readonly #vacated = new Map<Cidr, string>();

  constructor(self: string) {
    this.#self = self;
  }

  /** Reads the logs that have changed. */
  logged(items: Iterable<unknown>, prefixes: Prefixes): readonly RemoteRelease[] {
    const isFirst = this.#positions === undefined;
    this.#positions ??= new Map();
    const releases: RemoteRelease[] = [];
    for (const [node, { id: log, count, entries }] of releasedAddresses.read(items)) {
      if (node === this.#self) continue;
      const read = this.#positions.get(node) ?? { log, count: 0 };
      const unread = read.log === log ? count - read.count : Number.POSITIVE_INFINITY;
      // A store that was restored from a backup has an older record for a moment.
      if (unread <= 0) continue;
      this.#positions.set(node, { log, count });
      const blocks = (prefixes.get(node) ?? []).map(({ cidr }) => cidr);
      if (!isFirst) releases.push(...readLog(entries, unread, blocks));
    }
    return releases;
  }

  /** Reads the address plan. A claim that only disappears ends nothing: servers that lost their store restore it. */
  claimed(prefixes: Prefixes): readonly RemoteRelease[] {
    const previous = this.#holders;
    const releases: RemoteRelease[] = [];
    this.#holders = new Map();
    for (const [node, blocks] of prefixes)
      for (const { cidr } of blocks) {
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

function readLog(
  entries: PublishedLog["entries"],
  unread: number,
  blocks: readonly Cidr[],
): readonly RemoteRelease[] {
  if (unread > entries.length) return blocks.map((cidr) => ({ cidr, isReused: true }));
  return entries
    .slice(-unread)
    .flatMap(({ ip, isReused }) =>
      ip && blocks.some((cidr) => cidrContains(cidr, ip)) ? [{ cidr: hostCidr(ip), isReused }] : [],
    );
}
