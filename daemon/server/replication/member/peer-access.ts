/**
 * Decides which hosts may connect to this member, and which neighbours it reaches at their private addresses. All facts are
 * in the member's record, so the rules are back before etcd starts after a reboot.
 *
 * Only a member with a public address has a filter. Any other one follows its host to new addresses without a person, and
 * the other members must then accept a source that nobody has announced.
 */
import type { Ip } from "../../../../base/addr/index.ts";
import type { Clock } from "../../../../base/clock/index.ts";
import { type Fault, faultOf, prefixed } from "../../../../base/errors/index.ts";
import { hasReplaced, successorAt } from "./certificates.ts";
import type { ClusterView } from "./cluster-view.ts";
import type { MemberLimits } from "./limits.ts";
import type { MemberDirectory, MemberRecord } from "./member-directory.ts";
import type { PeerAnswer } from "./peer-port.ts";
import { mayChangeRules, PortTable } from "./port-table.ts";
import { nearbyAddress, type Whereabouts } from "./whereabouts.ts";

/** The member on this host. */
interface Member {
  readonly record: MemberRecord;
  readonly lastView: ClusterView | undefined;
  readonly listenAddress: Ip;
  readonly options: {
    readonly directory: MemberDirectory;
    readonly clock: Clock;
    readonly limits: MemberLimits;
  };
  save(change: Partial<MemberRecord>): void;
  askPeer(address: Ip): Promise<PeerAnswer | undefined>;
  disconnect(): void;
}

export class PeerAccess {
  /** Why the last change of the rules has failed. */
  failure: Fault | undefined;
  readonly #local: Member;
  readonly #table = new PortTable();
  /** The new addresses that members have claimed, by name. */
  readonly #claims = new Map<string, { readonly address: Ip; readonly untilMs: number }>();

  constructor(local: Member) {
    this.#local = local;
  }

  /** Defined if the member has a public address, and this process may not add its filter. */
  get advice(): string | undefined {
    return this.#local.record.publicAddress && !mayChangeRules()
      ? "this server has no privileges to limit etcd's ports to the servers, so do that in the firewall"
      : undefined;
  }

  /** Returns the new address that the member has claimed lately. */
  claimOf(name: string): Ip | undefined {
    const claim = this.#claims.get(name);
    return claim && claim.untilMs > this.#local.options.clock.monotonicMs() ? claim.address : undefined;
  }

  /** Returns when the kernel admits the new address of a member. */
  admitMoved(name: string, address: Ip): Promise<void> {
    const { clock, limits } = this.#local.options;
    this.#claims.set(name, { address, untilMs: clock.monotonicMs() + limits.claimMs });
    return this.apply();
  }

  /** Records where the servers are, and returns when the kernel admits them. */
  async learn(all: readonly Whereabouts[]): Promise<void> {
    this.#local.save({ whereabouts: all });
    await this.apply();
  }

  /** Never rejects, because etcd also works without the rules. */
  async apply(): Promise<void> {
    const { record, lastView, listenAddress: own, options } = this.#local;
    const isMember = record.phase !== "removed";
    const announced = [
      ...(lastView?.members ?? []).map(({ peerAddress }) => peerAddress),
      ...record.members.flatMap(({ name }) => this.claimOf(name) ?? []),
      ...options.directory.expected(options.clock.wallMs()),
    ];
    const admitted =
      isMember && record.publicAddress
        ? [...announced, ...admittedBy(record, options.clock.wallMs())]
        : undefined;
    this.failure = await this.#table
      .apply({ admitted, shortcuts: isMember ? (record.shortcuts ?? {}) : {}, own })
      .then(
        () => undefined,
        (error: unknown) => prefixed("the ports of etcd lack their rules: ", faultOf(error)),
      );
  }

  /** Looks for the silent members at their private addresses, and drops a shortcut that no longer leads to its member. */
  async findNeighbours({ members }: ClusterView): Promise<void> {
    const local = this.#local;
    const { whereabouts = [], shortcuts: before = {} } = local.record;
    if (!whereabouts.some(({ publicAddress }) => publicAddress) || !mayChangeRules()) return;
    const found = await Promise.all(
      whereabouts.map(async (other) => {
        const { name, publicAddress } = other;
        const to = nearbyAddress(other);
        if (publicAddress === undefined || to === undefined) return [];
        const member = members.find((each) => each.name === name || each.peerAddress === publicAddress);
        // The cluster has the previous address until the member has moved.
        const all = new Set([publicAddress, ...(member ? [member.address, member.peerAddress] : [])]);
        const outside = [...all].filter((address) => address !== to);
        const isThere =
          member?.state === "silent" && member.address !== to
            ? await this.#answersAt(to, name)
            : outside.some((from) => before[from] === to);
        return isThere ? outside.map((from) => [from, to] as const) : [];
      }),
    );
    const shortcuts = Object.fromEntries(found.flat());
    if (JSON.stringify(shortcuts) === JSON.stringify(before)) return;
    await this.#take(shortcuts);
    // gRPC would keep waiting for its connection to the public address.
    local.disconnect();
  }

  /** Takes a shortcut that a call back has proved. */
  addShortcut(from: Ip, to: Ip): Promise<void> {
    return this.#take({ ...this.#local.record.shortcuts, [from]: to });
  }

  close(): void {
    this.#table.close();
  }

  /** A neighbour with a new authority refuses this member, which must reach it to learn that. */
  async #answersAt(address: Ip, name: string): Promise<boolean> {
    const { record, options } = this.#local;
    const [answer, shown] = await Promise.all([
      this.#local.askPeer(address),
      successorAt(address, record, options.limits.probeMs),
    ]);
    return answer?.name === name || hasReplaced(shown, record.authority);
  }

  #take(shortcuts: Readonly<Record<string, Ip>>): Promise<void> {
    this.#local.save({ shortcuts });
    return this.apply();
  }
}

/** Returns the sources of the members and of the joining servers. */
export function admittedBy(
  { members, whereabouts = [], replaced = [] }: Pick<MemberRecord, "members" | "whereabouts" | "replaced">,
  nowMs: number,
): readonly Ip[] {
  const current = whereabouts.filter(
    ({ name, untilMs = 0 }) => untilMs > nowMs || members.some((member) => member.name === name),
  );
  return [
    ...members.map(({ address }) => address),
    ...current.flatMap((each) =>
      [each.publicAddress ?? each.privateAddress, nearbyAddress(each) ?? []].flat(),
    ),
    ...replaced,
  ];
}
