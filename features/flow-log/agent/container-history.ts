/** The names and labels of this node's containers, also of those that have ended: a refused job is often gone before anybody looks. */
import type { Ip } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import type { PolicyEndpoint } from "../../policy/kernel/filter-input.ts";
import { flowLogLimits } from "../collector/limits.ts";
import type { PortRange } from "./port-range.ts";

export interface Holder {
  readonly name: string | undefined;
  readonly sinceMs: number;
}

export interface EndedContainer extends Holder {
  readonly ip: Ip;
  readonly untilMs: number;
  readonly endpoint: Omit<PolicyEndpoint, "ips"> | undefined;
  readonly portRange: Promise<PortRange> | undefined;
}

/** The time of a tracked connection is exact to a second, and a question takes a moment. */
const toleranceMs = 2000;

export class ContainerHistory {
  readonly #clock: Clock;
  readonly #holderOf: (ip: Ip) => Holder | undefined;
  readonly #ended: EndedContainer[] = [];
  /** Built on demand: a reading of conntrack asks for both addresses of each entry. */
  #byAddress: ReadonlyMap<Ip, readonly EndedContainer[]> | undefined;

  constructor(clock: Clock, holderOf: (ip: Ip) => Holder | undefined) {
    this.#clock = clock;
    this.#holderOf = holderOf;
  }

  /** One entry per address, the oldest first. */
  get ended(): readonly EndedContainer[] {
    return this.#ended;
  }

  /** Must be called while the addresses are still leased. */
  end(addresses: readonly Ip[], endpoint?: EndedContainer["endpoint"], portRange?: Promise<PortRange>): void {
    for (const ip of addresses) {
      const holder = this.#holderOf(ip);
      if (holder) this.#ended.push({ ...holder, ip, endpoint, portRange, untilMs: this.#clock.wallMs() });
    }
    this.#ended.splice(0, this.#ended.length - flowLogLimits.endedContainersMax);
    this.#byAddress = undefined;
  }

  /** Returns the container that has the address now. */
  current(ip: Ip): Holder | undefined {
    return this.#holderOf(ip);
  }

  /** Returns the container that had the address at that time. */
  at(ip: Ip, atMs: number): { readonly name: string | undefined; readonly hasEnded: boolean } {
    const current = this.#holderOf(ip);
    if (current && current.sinceMs <= atMs) return { name: current.name, hasEnded: false };
    const ended = this.endedAt(ip, atMs);
    if (!ended && current && hadBegun(current, atMs)) return { name: current.name, hasEnded: false };
    return { name: ended?.name, hasEnded: true };
  }

  /** Returns the container that had the address at that time, if it has ended since. */
  endedAt(ip: Ip, atMs: number): EndedContainer | undefined {
    this.#byAddress ??= Map.groupBy(this.#ended, (each) => each.ip);
    const holders = this.#byAddress.get(ip) ?? [];
    return (
      holders.find(({ sinceMs, untilMs }) => sinceMs <= atMs && atMs <= untilMs) ??
      holders.find((each) => hadBegun(each, atMs) && atMs <= each.untilMs + toleranceMs)
    );
  }
}

function hadBegun({ sinceMs }: Holder, atMs: number): boolean {
  return sinceMs <= atMs + toleranceMs;
}
