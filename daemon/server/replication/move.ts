/**
 * `heddle server move`: gives this server's member its `--public-address`. Every other server first proves that it reaches
 * the member there. One write to the member's record then decides the move, and the steward carries it out, also after a kill.
 */
import type { Clock } from "../../../base/clock/index.ts";
import { closedPorts, greet } from "./call-back.ts";
import { rendezvousLimits } from "./limits.ts";
import { refused } from "./member/cluster-client.ts";
import { isUp, labelOf } from "./member/cluster-view.ts";
import type { EtcdMember } from "./member/etcd-member.ts";
import type { KnownMember } from "./member/member-directory.ts";
import { hostHas, nearbyAddress } from "./member/whereabouts.ts";
import { type Counterpart, counterpartsOf, obstacleOf } from "./reach-verdict.ts";
import type { Rendezvous } from "./rendezvous.ts";

const action = "move this server to its public address";

/** Resolves when the cluster has the address. It can be repeated at any time. @throws ETCD_CHANGE_REFUSED */
export async function moveMember(member: EtcdMember, rendezvous: Rendezvous, clock: Clock): Promise<void> {
  const { configuredAddress: address, publicAddress } = member.record;
  if (address === undefined) throw refused(action, "it has none", "set --public-address, and restart Heddle");
  if (address !== publicAddress) {
    const { hasQuorum, members } = await settledMembers(member, clock);
    const down = members.filter((each) => !isUp(each)).map(labelOf);
    if (!hasQuorum || down.length > 0)
      throw refused(
        action,
        down.length > 0 ? `no answer from ${down.join(", ")}` : "etcd has no quorum",
        "first solve the problems that `heddle server ls` shows",
      );
    const holder = members.find((each) => each.address === address && each.id !== member.record.id);
    if (holder) throw refused(action, `${labelOf(holder)} has ${address}`, "correct --public-address");
    const obstacle = obstacleOf(
      { own: member.whereabouts },
      await tryAddress(member, members, rendezvous, clock),
    );
    if (obstacle) throw refused(action, obstacle.summary, obstacle.fix);
    await member.moveTo(address);
  }
  const endMs = clock.monotonicMs() + rendezvousLimits.moveMs;
  for (; clock.monotonicMs() < endMs; await clock.sleep(rendezvousLimits.pollMs)) {
    const own = member.lastView?.members.find(({ id }) => id === member.record.id);
    const hasMoved = own?.address === address && own.peerAddress === address;
    if (hasMoved && member.lastView?.hasQuorum && member.lastView.members.every(isUp)) return;
  }
  throw refused(action, "etcd has not finished, and the server keeps trying", "see `heddle server ls`");
}

/** The move of another server ends with a restart of its member, which this server may reach a moment later. */
async function settledMembers(member: EtcdMember, clock: Clock): ReturnType<EtcdMember["members"]> {
  const endMs = clock.monotonicMs() + rendezvousLimits.settleMs;
  for (;;) {
    const view = await member.members();
    if ((view.hasQuorum && view.members.every(isUp)) || clock.monotonicMs() >= endMs) return view;
    await clock.sleep(rendezvousLimits.pollMs);
  }
}

async function tryAddress(
  member: EtcdMember,
  members: readonly KnownMember[],
  rendezvous: Rendezvous,
  clock: Clock,
): Promise<readonly Counterpart[]> {
  const own = member.whereabouts;
  const { publicAddress = own.privateAddress } = own;
  const others = counterpartsOf(members, rendezvous.whereabouts, own.name);
  const greeter = await greet(
    publicAddress !== own.privateAddress && hostHas(publicAddress) ? [publicAddress] : [],
  );
  const ask = () =>
    rendezvous.try(
      own,
      { id: greeter.greeting, isMove: true },
      others.map(({ name }) => name),
    );
  try {
    let visits = await ask();
    for (let asked = 1; asked < rendezvousLimits.requestsMax && visits.size < others.length; asked++)
      visits = await ask();
    return await Promise.all(
      others.map(async (other) => {
        const inbound = visits.get(other.name);
        // A neighbour's public address shows whether the site has a hairpin, through which this one should work too.
        const address = inbound?.way === "private" && nearbyAddress(other) && other.publicAddress;
        const isOpen = address && (await closedPorts(address, clock)).length === 0;
        if (!isOpen || member.record.shortcuts?.[address]) return { ...other, inbound };
        return { ...other, address, inbound, outbound: { way: "direct", unreached: [] } as const };
      }),
    );
  } finally {
    greeter.close();
  }
}
