/**
 * The records through which the servers tell each other their addresses and a new authority, below `reports/etcd/`:
 *
 * | key               | writer                                | content                                       |
 * | `members/NAME`    | that server                           | its addresses                                 |
 * | `guests/NAME`     | the admitting or the moving server    | addresses that etcd's ports admit for a while |
 * | `visits/NAME/BY`  | every other server                    | the result of its call back to that guest     |
 * | `offers/NAME`     | the resetting server, then that one   | the next authority, sealed; then the receipt  |
 *
 * A server admits a guest before it writes its visit, so the guest may connect as soon as all visits are there.
 */
import { type Clock, Runner } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import { PrefixMirror, type Store } from "../../../store/index.ts";
import { serverName } from "../server-identity.ts";
import { type Trial, type Visit, visit } from "./call-back.ts";
import { rendezvousLimits } from "./limits.ts";
import type { EtcdMember } from "./member/etcd-member.ts";
import { isWhereabouts, nearbyAddress, type Whereabouts } from "./member/whereabouts.ts";

const prefix = "reports/etcd/";

type Guest = Whereabouts & { readonly trial?: Trial };
/** `taken` is the certificate of the authority that the member has stored. */
type Offer = { readonly sealed?: string; readonly taken?: string };
type StoredVisit = Visit & { readonly trialId: string };

export class Rendezvous {
  readonly #stored: PrefixMirror;
  readonly #clock: Clock;
  readonly #runner: Runner;
  /** The last trial of each guest that this server has begun to answer. */
  readonly #visited = new Map<string, string>();
  #member: EtcdMember | undefined;
  /** Id of this server's member when it last announced itself as a guest. */
  #announcedAs: string | undefined;

  /** @throws STORE_UNAVAILABLE */
  static async open(store: Store, clock: Clock): Promise<Rendezvous> {
    let onEvents = () => {};
    const rendezvous = new Rendezvous(await PrefixMirror.open(store, prefix, clock, () => onEvents()), clock);
    onEvents = () => rendezvous.#runner.request();
    return rendezvous;
  }

  private constructor(stored: PrefixMirror, clock: Clock) {
    this.#stored = stored;
    this.#clock = clock;
    this.#runner = new Runner({
      action: "exchange the addresses of the servers",
      clock,
      intervalMs: rendezvousLimits.exchangeMs,
      pass: () => this.#pass(),
      // The row `etcd` reports a store that takes no writes.
      hasOwnStatus: true,
    });
  }

  /** Begins to act for this server's member. */
  serve(member: EtcdMember): void {
    this.#member = member;
    // A learner that joins again is no member for a moment.
    member.beforeRejoin = () => this.#announceSelf(member);
    this.#runner.request();
  }

  /** A guest's record precedes that of a member of the same name. */
  get whereabouts(): readonly Whereabouts[] {
    const guests = this.#all<Guest>("guests/").map(({ trial: _, ...guest }) => ({
      ...this.#read<Whereabouts>(`members/${guest.name}`),
      ...guest,
      publicAddress: guest.publicAddress,
    }));
    const members = this.#all<Whereabouts>("members/");
    return [...guests, ...members.filter(({ name }) => !guests.some((guest) => guest.name === name))];
  }

  /** Lets all servers admit the guest, at least for this time. @throws errors of the store */
  async admit(guest: Guest, timeMs: number): Promise<void> {
    const key = `guests/${guest.name}`;
    const untilMs = Math.max(this.#clock.wallMs() + timeMs, this.#read<Guest>(key)?.untilMs ?? 0);
    await this.#stored.write(new Map([[key, JSON.stringify({ ...guest, untilMs })]]));
    this.#runner.request();
  }

  /** Asks the named servers to call the guest back. Returns the visits that have ended in time. @throws errors of the store */
  async try(guest: Whereabouts, trial: Trial, by: readonly string[]): Promise<ReadonlyMap<string, Visit>> {
    await this.admit({ ...guest, trial }, rendezvousLimits.probingGuestMs);
    const endMs = this.#clock.monotonicMs() + rendezvousLimits.visitsMs;
    for (; ; await this.#clock.sleep(rendezvousLimits.pollMs)) {
      const visits = by.flatMap((name) => {
        const found = this.#read<StoredVisit>(`visits/${guest.name}/${name}`);
        return found?.trialId === trial.id ? [[name, found] as const] : [];
      });
      if (visits.length === by.length || this.#clock.monotonicMs() > endMs) return new Map(visits);
    }
  }

  /** Hands each member its sealed authority. Returns the members that have not stored it in time. @throws errors of the store */
  async offer(sealed: ReadonlyMap<string, string>, certificate: string): Promise<readonly string[]> {
    await this.#write(
      [...sealed].map(([name, text]) => [`offers/${name}`, JSON.stringify({ sealed: text })]),
    );
    const endMs = this.#clock.monotonicMs() + rendezvousLimits.offerMs;
    for (; ; await this.#clock.sleep(rendezvousLimits.pollMs)) {
      const late = [...sealed.keys()].filter(
        (name) => this.#read<Offer>(`offers/${name}`)?.taken !== certificate,
      );
      if (late.length === 0 || this.#clock.monotonicMs() > endMs) return late;
    }
  }

  /** Replaces a member's offer with the certificate of the authority that it has stored. @throws errors of the store */
  confirm(name: string, taken: string | undefined): Promise<void> {
    return this.#stored.write(new Map([[`offers/${name}`, JSON.stringify({ taken })]]));
  }

  /** Deletes the records of a server that has left or was forgotten. @throws errors of the store */
  async forget(name: string): Promise<void> {
    const keys = [`members/${name}`, `offers/${name}`, ...this.#keysOfGuest(name)];
    await this.#write(keys.map((key) => [key, undefined]));
  }

  close(): void {
    this.#stored.close();
    // A pass may wait for a store that has no quorum.
    this.#runner.stop();
  }

  async #announceSelf(member: EtcdMember): Promise<void> {
    this.#announcedAs = member.record.id;
    await this.admit(member.whereabouts, rendezvousLimits.invitedGuestMs);
  }

  async #pass(): Promise<void> {
    const member = this.#member;
    if (!member || member.isRemoved) return;
    await member.access.learn(this.whereabouts);
    const { name, id, phase } = member.record;
    const nowMs = this.#clock.wallMs();
    const ended: string[] = [];
    for (const guest of this.#all<Guest>("guests/")) {
      const hasArrived = guest.name === name && phase === "member" && id !== this.#announcedAs;
      const isMoving = guest.trial?.isMove === true;
      if ((guest.untilMs ?? 0) <= nowMs || (hasArrived && !isMoving))
        ended.push(...this.#keysOfGuest(guest.name));
      else if (guest.name !== name && guest.trial)
        detach("answer a joining server", this.#answer(member, guest, guest.trial));
    }
    const own = JSON.stringify({ ...member.whereabouts, ...member.contact, hostName: serverName() });
    await this.#write([[`members/${name}`, own], ...ended.map((key) => [key, undefined] as const)]);
    const { sealed } = this.#read<Offer>(`offers/${name}`) ?? {};
    if (sealed === undefined) return;
    const next = await (await import("./new-authority.ts")).unseal(sealed, member.record.key);
    // The row `etcd` reports a member that could not start again.
    const taken =
      next &&
      (await member.expectAuthority(next).then(
        () => next.certificate,
        () => undefined,
      ));
    await this.confirm(name, taken);
  }

  /** Never rejects: the next pass repeats a failed attempt. */
  async #answer(member: EtcdMember, guest: Guest, trial: Trial): Promise<void> {
    const key = `visits/${guest.name}/${member.record.name}`;
    if ([this.#visited.get(guest.name), this.#read<StoredVisit>(key)?.trialId].includes(trial.id)) return;
    this.#visited.set(guest.name, trial.id);
    try {
      const result = await visit(guest, trial, this.#clock, (address) => member.nameAt(address));
      const nearby = nearbyAddress(guest);
      if (result.way === "private" && guest.publicAddress && nearby)
        await member.access.addShortcut(guest.publicAddress, nearby);
      await this.#write([[key, JSON.stringify({ ...result, trialId: trial.id })]]);
    } catch {
      this.#visited.delete(guest.name);
    }
  }

  #keysOfGuest(name: string): readonly string[] {
    this.#visited.delete(name);
    const visits = [...this.#stored.records.keys()].filter((key) => key.startsWith(`visits/${name}/`));
    return [`guests/${name}`, ...visits];
  }

  async #write(entries: readonly (readonly [key: string, text: string | undefined])[]): Promise<void> {
    const changes = new Map(entries.filter(([key, text]) => this.#stored.records.get(key) !== text));
    if (changes.size > 0) await this.#stored.write(changes);
  }

  #read<T>(key: string): T | undefined {
    return parseJson(this.#stored.records.get(key) ?? "") as T | undefined;
  }

  #all<T extends Whereabouts>(folder: string): readonly T[] {
    return [...this.#stored.records.keys()]
      .filter((key) => key.startsWith(folder))
      .toSorted()
      .flatMap((key) => this.#read<T>(key) ?? [])
      .filter(isWhereabouts);
  }
}
