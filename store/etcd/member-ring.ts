/**
 * The order in which calls try the members. Calls stay with the member that worked last, because trying a frozen one costs
 * a timeout, and leaves the outcome of a write unknown.
 *
 * Always holds: after a working member has failed, every member must answer a read again before it gets a call. The cause
 * may be a frozen leader, whose connection still looks healthy.
 */
import type { Clock, RoundTrip } from "../../base/clock/index.ts";
import type { EtcdLimits } from "./limits.ts";
import type { Member } from "./member.ts";

export interface MemberRingOptions {
  readonly clock: Clock;
  readonly limits: Pick<EtcdLimits, "memberPenaltyMs" | "returnAfterMs">;
  readonly connect: (address: string) => Member;
  readonly roundTrip?: RoundTrip | undefined;
  /** Checks the first member in the background; calls return to it when this resolves. Absent: they do not return. */
  readonly checkFirst?: ((member: Member) => Promise<void>) | undefined;
}

export class MemberRing {
  readonly #options: MemberRingOptions;
  #members: readonly Member[] = [];
  #current: Member | undefined;
  #nextCheckMs = 0;

  constructor(options: MemberRingOptions) {
    this.#options = options;
  }

  get members(): readonly Member[] {
    return this.#members;
  }

  /** The member on this server's own machine, while the calls go there. */
  get home(): Member | undefined {
    const [first] = this.#members;
    return this.#options.checkFirst && first?.admitted && this.inOrder()[0] === first ? first : undefined;
  }

  /** Keeps the connections to the members that stay. */
  use(addresses: readonly string[]): void {
    const previous = this.#members;
    this.#members = addresses.map(
      (address) => previous.find((each) => each.address === address) ?? this.#options.connect(address),
    );
    for (const member of previous) if (!this.#members.includes(member)) member.close();
  }

  /** The member that worked last comes first, those that failed recently come last. */
  inOrder(): readonly Member[] {
    const nowMs = this.#options.clock.monotonicMs();
    const start = Math.max(0, this.#current ? this.#members.indexOf(this.#current) : 0);
    const ring = [...this.#members.slice(start), ...this.#members.slice(0, start)];
    const isPenalised = ({ penaltyUntilMs }: Member) => Number(penaltyUntilMs > nowMs);
    return ring.toSorted((a, b) => isPenalised(a) - isPenalised(b));
  }

  /** Returns the members for one round of a call. The member that stays first gets a second attempt. */
  attempts(): readonly Member[] {
    const members = this.inOrder();
    const [first] = members;
    return first && this.#staysFirst(first) ? [first, ...members] : members;
  }

  worked(member: Member): void {
    // The late reply of another member must not take the calls away from one that works.
    if (!this.#current?.admitted || !this.#members.includes(this.#current)) this.#current = member;
    this.#returnToFirst();
  }

  failed(member: Member): void {
    const { clock, limits } = this.#options;
    for (const each of member.admitted ? this.#members : [member]) each.admitted = false;
    if (!this.#staysFirst(member)) member.penaltyUntilMs = clock.monotonicMs() + limits.memberPenaltyMs;
    if (member === this.#members[0]) this.#nextCheckMs = clock.monotonicMs() + limits.returnAfterMs;
  }

  /** When distant members lose their leader, calls fail at this machine's member too, and the next one may be that leader. */
  #staysFirst(member: Member): boolean {
    const { checkFirst, roundTrip } = this.#options;
    return checkFirst !== undefined && member === this.#members[0] && (roundTrip?.ms ?? 0) > 0;
  }

  #returnToFirst(): void {
    const { clock, limits, checkFirst } = this.#options;
    const [first] = this.#members;
    if (!checkFirst || !first || first === this.#current || clock.monotonicMs() < this.#nextCheckMs) return;
    this.#nextCheckMs = clock.monotonicMs() + limits.returnAfterMs;
    first.admitted = false;
    checkFirst(first)
      .then(() => {
        this.#current = first;
      })
      .catch(() => undefined);
  }
}
