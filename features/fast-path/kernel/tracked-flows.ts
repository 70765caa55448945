/**
 * The agent's part of bpf/connections.h: it tells conntrack what BPF cannot, and drops the records that nothing else ends.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { ipFromBytes } from "../../../base/addr/index.ts";
import type { BpfMap, FlowTuple, Kernel, TcpEntries } from "../../../kernel/index.ts";
import { readTimeouts, type Timeouts } from "./conntrack-settings.ts";
import type { FlowCache } from "./flow-cache.ts";

interface Direction extends FlowTuple {
  readonly key: Buffer;
  readonly value: Buffer;
}

type State = "alive" | "unanswered" | "ending";

/** `struct flow` */
const layout = { sourcePort: 32, destinationPort: 34, ethertype: 36 } as const;
/** `struct direction` */
const record = { isUnanswered: 0, isEnding: 4, hasMoved: 6, link: 36, fromLink: 40 } as const;
const ipv4 = 0x0800;

export class TrackedFlows {
  readonly #connections: BpfMap;
  readonly #doubted: BpfMap;
  readonly #kernel: Pick<Kernel, "sysctl" | "tcpEntries">;
  readonly #signal: AbortSignal;
  #handledWrites: number | undefined;

  constructor(
    cache: Pick<FlowCache, "map">,
    kernel: Pick<Kernel, "sysctl" | "tcpEntries">,
    signal: AbortSignal,
  ) {
    this.#connections = cache.map("connections");
    this.#doubted = cache.map("doubted");
    this.#kernel = kernel;
    this.#signal = signal;
  }

  /**
   * Gives the connections that the programs have named the timeout that conntrack would have chosen without the cache.
   * `writes` is the counter of their map. @throws KERNEL_REFUSED
   */
  async correctTimeouts(writes: number): Promise<void> {
    if (writes === this.#handledWrites) return;
    const timeouts = await readTimeouts(this.#kernel);
    await this.#eachPage(this.#doubted, (page, entries) => {
      for (const { key } of page) this.#doubted.delete(key);
      const failed = page.filter(({ value }) => value[0] === 1);
      entries.settle(failed);
      entries.makeLiberal(failed.filter(({ key }) => this.#connections.read(key)?.[record.hasMoved]));
      // This comes first, because the other direction of the same connection may be unanswered.
      this.#lengthenAlive(failed, entries, timeouts);
      const silent = page.filter(this.#isIn("unanswered"));
      entries.setTimeouts(silent, timeouts.unansweredSeconds);
      this.#lengthenAlive(silent, entries, timeouts);
    });
    this.#handledWrites = writes;
  }

  /** Lets conntrack accept the resets of the connections through these links, which the programs no longer see. @throws KERNEL_REFUSED */
  handOver(linkIndexes: ReadonlySet<number>): Promise<void> {
    const usesLink = ({ value }: Direction) =>
      [record.link, record.fromLink].some((at) => linkIndexes.has(value.readUInt32LE(at)));
    return this.#eachPage(this.#connections, (page, entries) => entries.makeLiberal(page.filter(usesLink)));
  }

  /** Drops the records of connections that have ended without a packet. @throws KERNEL_REFUSED */
  sweep(): Promise<void> {
    return this.#eachPage(this.#connections, (page, entries) => {
      for (const { key } of entries.missing(page)) this.#connections.delete(key);
    });
  }

  /** Reads each state again, because a packet that has passed conntrack just now may have been the last one. */
  #lengthenAlive(directions: readonly Direction[], entries: TcpEntries, timeouts: Timeouts): void {
    const alive = directions.filter(this.#isIn("alive"));
    entries.setTimeouts(alive, timeouts.establishedSeconds);
    entries.setTimeouts(alive.filter(this.#isIn("ending")), timeouts.unansweredSeconds);
  }

  #isIn(state: State): (direction: Direction) => boolean {
    return (direction) => this.#stateOf(direction) === state;
  }

  #stateOf({ key }: Direction): State {
    const value = this.#connections.read(key);
    if (!value || value[record.isEnding]) return "ending";
    return value[record.isUnanswered] ? "unanswered" : "alive";
  }

  async #eachPage(
    map: BpfMap,
    work: (page: readonly Direction[], entries: TcpEntries) => void,
  ): Promise<void> {
    for (const page of map.entries()) {
      const entries = page.length > 0 && (await this.#kernel.tcpEntries?.());
      if (entries && !this.#signal.aborted) work(page.map(directionOf), entries);
      await nextTurn();
      if (this.#signal.aborted) return;
    }
  }
}

function directionOf({ key, value }: Pick<Direction, "key" | "value">): Direction {
  const bytes = key.readUInt16BE(layout.ethertype) === ipv4 ? 4 : 16;
  return {
    key,
    value,
    source: ipFromBytes(key.subarray(0, bytes)),
    destination: ipFromBytes(key.subarray(bytes, 2 * bytes)),
    sourcePort: key.readUInt16BE(layout.sourcePort),
    destinationPort: key.readUInt16BE(layout.destinationPort),
  };
}
