/**
 * Probes the members of a shared store. A member counts as lost after two consecutive probes failed, because an election
 * or a busy host can fail one.
 */
import type { FabricStatus } from "../../../api/index.ts";
import { type Clock, every, type Timer } from "../../../base/clock/index.ts";
import type { Store, StoreMember } from "../../../store/index.ts";
import { fabricStatusLimits } from "../../process/limits.ts";

type Members = FabricStatus["store"]["members"];

export class MemberWatch {
  readonly #probe: NonNullable<Store["members"]>;
  readonly #clock: Clock;
  readonly #timer: Timer;
  #members: Members = [];
  /** Start of the first of the consecutive probes that failed, by address. */
  #failingSinceMs = new Map<string, number>();

  constructor(probe: NonNullable<Store["members"]>, clock: Clock) {
    this.#probe = probe;
    this.#clock = clock;
    this.#timer = every(fabricStatusLimits.memberProbeEveryMs, clock, () => this.#update());
    void this.#update();
  }

  /** Empty until the first probe has ended. */
  get members(): Members {
    return this.#members;
  }

  close(): void {
    this.#timer.cancel();
  }

  async #update(): Promise<void> {
    const startMs = this.#clock.wallMs();
    const probed = await this.#probe(fabricStatusLimits.memberProbeTimeoutMs);
    const before = this.#failingSinceMs;
    this.#failingSinceMs = new Map(
      probed.filter(isLost).map(({ address }) => [address, before.get(address) ?? startMs]),
    );
    this.#members = probed.map((member) => {
      if (!isLost(member)) return member;
      const sinceMs = before.get(member.address);
      if (sinceMs !== undefined) return { ...member, sinceMs };
      return (
        this.#members.find(({ address }) => address === member.address) ?? { ...member, state: "unobserved" }
      );
    });
  }
}

export function isLost({ state }: StoreMember): boolean {
  return state === "silent" || state === "leaderless";
}
