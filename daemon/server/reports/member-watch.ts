/**
 * Probes the members of a shared store. A member counts as lost after two consecutive probes failed, because an election
 * or a busy host can fail one.
 *
 * A server that runs etcd itself observes the members anyway. While that view shows the same healthy members, no probe is needed.
 */
import { resolve } from "node:path";
import { type Clock, nextPassMs, Runner } from "../../../base/clock/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import type { Store, StoreMember } from "../../../store/index.ts";
import { fabricStatusLimits } from "../../process/limits.ts";
import type { ServerOptions } from "../../process/options.ts";
import { isLost, type Members, type WatchedMember } from "./watched-store.ts";

type StoreSettings = Pick<ServerOptions, "store" | "storeAccess">;

/** Interval at which the other observer's view is read, which costs no call. */
const calmCheckMs = 1000;

export interface MemberWatchOptions {
  readonly probe: NonNullable<Store["members"]>;
  readonly clock: Clock;
  readonly store: StoreSettings;
  /** Returns the name of the server whose member is behind NAT at this `HOST:PORT`. */
  readonly serverAt?: (address: string) => string | undefined;
  /** Returns a text that identifies the members, while another observer sees that all of them work. */
  readonly calmMembers: () => string | undefined;
}

export class MemberWatch {
  readonly #options: MemberWatchOptions;
  readonly #runner: Runner;
  /** The members about which the probes and the other observer agree, since when, and the time of the last probe. */
  #agreed: { readonly members: string; readonly sinceMs: number; readonly probedAtMs: number } | undefined;
  #members: Members = [];
  /** Start of the first of the consecutive probes that failed, by address. */
  #failingSinceMs = new Map<string, number>();

  constructor(options: MemberWatchOptions) {
    this.#options = options;
    this.#runner = new Runner({
      action: "probe the members of the store",
      clock: options.clock,
      intervalMs: fabricStatusLimits.memberProbeEveryMs,
      pass: () => this.#pass(),
    });
    this.#runner.request();
  }

  /** Empty until the first probe has ended. */
  get members(): Members {
    return this.#members;
  }

  close(): void {
    this.#runner.stop();
  }

  async #pass(): Promise<void> {
    const { clock, calmMembers } = this.#options;
    const { memberSettleMs, memberCalmProbeMs } = fabricStatusLimits;
    const members = calmMembers();
    const nowMs = clock.monotonicMs();
    const agreed = this.#agreed?.members === members ? this.#agreed : undefined;
    // The probes also write the voters into the store's record, which may take several attempts.
    const isSettled = agreed !== undefined && agreed.probedAtMs - agreed.sinceMs >= memberSettleMs;
    if (isSettled && nowMs - agreed.probedAtMs < memberCalmProbeMs)
      return this.#runner.requestIn(nextPassMs(clock, calmCheckMs));
    await this.#update();
    const agrees = members !== undefined && this.#failingSinceMs.size === 0;
    this.#agreed = agrees ? { members, sinceMs: agreed?.sinceMs ?? nowMs, probedAtMs: nowMs } : undefined;
  }

  async #update(): Promise<void> {
    const { probe, clock, store } = this.#options;
    const startMs = clock.wallMs();
    const probed = (await probe(fabricStatusLimits.memberProbeTimeoutMs)).map((member): WatchedMember => {
      const server = this.#options.serverAt?.(member.address);
      return server === undefined ? member : { ...member, server };
    });
    const before = this.#failingSinceMs;
    this.#failingSinceMs = new Map(
      probed.filter(isLost).map(({ address }) => [address, before.get(address) ?? startMs]),
    );
    this.#members = probed.map((member) => {
      if (!isLost(member)) return member;
      const sinceMs = before.get(member.address);
      if (sinceMs !== undefined) return { ...member, sinceMs, ...removalOf(member, probed, store) };
      return (
        this.#members.find(({ address }) => address === member.address) ?? { ...member, state: "unobserved" }
      );
    });
  }
}

/** Only etcd gives its members an id. The command uses the server's own files, so it works on the server's host. */
function removalOf(
  { voterId }: StoreMember,
  members: readonly StoreMember[],
  { store, storeAccess: { caFile, certFile, keyFile, user } = {} }: StoreSettings,
): Pick<WatchedMember, "removal"> {
  const working = members.find(({ state }) => state === "answering");
  if (voterId === undefined || !working) return {};
  const flags = Object.entries({
    endpoints: `${store.startsWith("etcd:https:") ? "https" : "http"}://${working.address}`,
    cacert: caFile && resolve(caFile),
    cert: certFile && resolve(certFile),
    key: keyFile && resolve(keyFile),
    // Only etcd's user root may change the members; etcdctl asks for the password.
    user: user && "root",
  }).flatMap(([name, value]) => (value ? `--${name} ${shellWord(value)}` : []));
  return { removal: `etcdctl member remove ${voterId} ${flags.join(" ")}` };
}
