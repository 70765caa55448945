/**
 * The evidence that a server collects over its passes. One view shows only who has answered in time, so the status needs
 * this to call a member down or the quorum lost.
 */
import { rm, writeFile } from "node:fs/promises";
import { type ClusterView, hasLostMajority, isUp } from "./cluster-view.ts";
import { Conditions } from "./conditions.ts";
import { type DiskState, DiskWatch } from "./disk-watch.ts";
import type { LocalMember } from "./local-member.ts";

export interface Evidence {
  /** Ids of the members that have not answered for `downMs`. */
  readonly down: ReadonlySet<string>;
  /** No view has shown a quorum for `downMs`, or none since this server's start. */
  readonly isQuorumLost: boolean;
  /** The same for `outageMs`. */
  readonly isQuorumOverdue: boolean;
  /** This server's member has been alone for `outageMs`, with the majority silent. */
  readonly isMajorityGone: boolean;
  readonly disk: DiskState;
}

export class EvidenceLog {
  readonly #local: LocalMember;
  readonly #conditions: Conditions;
  readonly #disk: DiskWatch;
  #hadQuorum = false;
  #found = { down: new Set<string>(), isQuorumLost: true, isQuorumOverdue: false };
  #marking: Promise<unknown> | undefined;

  constructor(local: LocalMember) {
    this.#local = local;
    this.#conditions = new Conditions(local.options.clock);
    this.#disk = new DiskWatch(local);
  }

  get current(): Evidence {
    const { directory, clock, limits } = this.#local.options;
    const isMajorityGone = directory.outageAgeMs(clock.wallMs()) >= limits.outageMs;
    return { ...this.#found, isMajorityGone, disk: this.#disk.state };
  }

  async note(view: ClusterView): Promise<void> {
    const { downMs, outageMs } = this.#local.options.limits;
    const lasts = (condition: string, isTrue: boolean, timeMs: number) =>
      this.#conditions.hasLasted(condition, isTrue ? "" : undefined, timeMs);
    this.#hadQuorum ||= view.hasQuorum;
    this.#found = {
      down: new Set(
        view.members.filter((member) => lasts(member.id, !isUp(member), downMs)).map(({ id }) => id),
      ),
      isQuorumLost: lasts("quorum", !view.hasQuorum, downMs) || !this.#hadQuorum,
      isQuorumOverdue: lasts("quorum", !view.hasQuorum, outageMs),
    };
    await this.#disk.check(view);
    this.#markOutage(hasLostMajority(view, this.#local.record.id) && this.#disk.state !== "stalled");
  }

  /** The mark is a file, because a server without a quorum keeps restarting, and commands must read it too. */
  #markOutage(isOut: boolean): void {
    const { directory, clock } = this.#local.options;
    if (this.#marking || isOut === directory.outageAgeMs(clock.wallMs()) >= 0) return;
    // The disk may stand still.
    this.#marking = (isOut ? writeFile(directory.outage, "") : rm(directory.outage, { force: true }))
      .catch(() => undefined)
      .finally(() => {
        this.#marking = undefined;
      });
  }
}
