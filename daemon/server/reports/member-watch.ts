/**
 * Probes the members of a shared store. A member counts as lost after two consecutive probes failed, because an election
 * or a busy host can fail one.
 */
import { resolve } from "node:path";
import type { FabricStatus } from "../../../api/index.ts";
import { type Clock, every, type Timer } from "../../../base/clock/index.ts";
import type { Store, StoreMember } from "../../../store/index.ts";
import { fabricStatusLimits } from "../../process/limits.ts";
import type { ServerOptions } from "../../process/options.ts";

type StoreSettings = Pick<ServerOptions, "store" | "storeAccess">;

export interface WatchedMember extends StoreMember {
  readonly sinceMs?: number;
  /** The command that takes a lost member out of the engine's quorum. */
  readonly removal?: string;
}

/** The store with more facts about its members than the API shows. */
export type WatchedStore = Omit<FabricStatus["store"], "members"> & {
  readonly members: Members;
  /** True if the servers run the etcd themselves. Their row `etcd` then has its problems. */
  readonly isReplicated?: boolean;
};

type Members = readonly WatchedMember[];

export class MemberWatch {
  readonly #probe: NonNullable<Store["members"]>;
  readonly #clock: Clock;
  readonly #store: StoreSettings;
  readonly #timer: Timer;
  #members: Members = [];
  /** Start of the first of the consecutive probes that failed, by address. */
  #failingSinceMs = new Map<string, number>();

  constructor(probe: NonNullable<Store["members"]>, clock: Clock, store: StoreSettings) {
    this.#store = store;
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
      if (sinceMs !== undefined) return { ...member, sinceMs, ...removalOf(member, probed, this.#store) };
      return (
        this.#members.find(({ address }) => address === member.address) ?? { ...member, state: "unobserved" }
      );
    });
  }
}

/** A majority of two is two, so such a cluster fails with either member. It remains when a third one is removed. */
export function isPair(members: Members): boolean {
  return new Set(members.flatMap(({ voterId }) => voterId ?? [])).size === 2;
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

function shellWord(text: string): string {
  return /^[\w:/.@-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

export function isLost({ state }: StoreMember): boolean {
  return state === "silent" || state === "leaderless";
}
