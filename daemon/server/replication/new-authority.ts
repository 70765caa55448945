/**
 * Replaces etcd's authority, whose key every former server has kept (docs/internals/invariants.md#supervised-etcd).
 * This server seals the next authority to each other member's own key, and switches when all of them have stored it.
 * The others switch when they see a member with a certificate of that authority (`followSuccessor` of local-member.ts).
 *
 * Always holds: no member switches before all have the next authority on disk, so a kill at any step loses none of them.
 */
import { createPrivateKey, type KeyObject } from "node:crypto";
import { CompactEncrypt, compactDecrypt } from "jose";
import type { Clock } from "../../../base/clock/index.ts";
import { shellWord } from "../../../base/text/index.ts";
import { etcdPorts } from "./member/addresses.ts";
import { certificateAt, type EtcdAuthority } from "./member/certificates.ts";
import { refused } from "./member/cluster-client.ts";
import { type ClusterView, isUp, labelOf, votersOf } from "./member/cluster-view.ts";
import type { EtcdMember } from "./member/etcd-member.ts";
import { memberLimits } from "./member/limits.ts";

interface Exchange {
  /** Returns the names of the members that have not stored the authority in time. */
  offer(sealed: ReadonlyMap<string, string>, certificate: string): Promise<readonly string[]>;
  confirm(name: string, certificate: string): Promise<void>;
}

interface Server {
  readonly clock: Clock;
  /** Counts the servers that run, with or without a member. */
  readonly runningServers: () => number;
  /** Resolves when the server's copy of the store is current. */
  readonly barrier: () => Promise<unknown>;
}

const action = "replace etcd's authority";

/** Resolves when this server's store works again. @throws ETCD_CHANGE_REFUSED, ETCD_START, STORE_UNAVAILABLE */
export async function replaceAuthority(
  member: EtcdMember,
  exchange: Exchange,
  { clock, runningServers, barrier }: Server,
): Promise<void> {
  const endMs = clock.monotonicMs() + memberLimits.changeMs;
  let view = await member.members();
  for (; obstacleIn(view, runningServers()) && clock.monotonicMs() < endMs; view = await member.members())
    await clock.sleep(memberLimits.retryMs);
  const assertSettled = (current: ClusterView) => {
    const obstacle = obstacleIn(current, runningServers());
    if (obstacle) throw obstacle;
  };
  assertSettled(view);
  await member.replaceAuthority(view, async (current, next) => {
    assertSettled(current);
    const sealed = new Map<string, string>();
    for (const { name, address } of current.members.filter(({ id }) => id !== member.record.id)) {
      // The store has this key too, but a former server can still write there.
      const shown = await certificateAt(address, etcdPorts.peer, memberLimits.callBackMs);
      sealed.set(name, await seal(next, shown?.publicKey ?? missing([name])));
    }
    const late = await exchange.offer(sealed, next.certificate);
    if (late.length > 0) missing(late);
  });
  for (
    const untilMs = clock.monotonicMs() + memberLimits.startMs;
    ;
    await clock.sleep(memberLimits.retryMs)
  ) {
    try {
      // Reads work before the watch does, and only a write shows that.
      await exchange.confirm(member.record.name, member.record.authority.certificate);
      await barrier();
      return;
    } catch (error) {
      if (clock.monotonicMs() > untilMs) throw error;
    }
  }
}

/** Returns undefined for an offer to an earlier member of the same name. */
export async function unseal(sealed: string, privateKey: string): Promise<EtcdAuthority | undefined> {
  const opened = await compactDecrypt(sealed, createPrivateKey(privateKey)).catch(() => undefined);
  return opened && JSON.parse(Buffer.from(opened.plaintext).toString());
}

function seal(authority: EtcdAuthority, publicKey: KeyObject): Promise<string> {
  return new CompactEncrypt(Buffer.from(JSON.stringify(authority)))
    .setProtectedHeader({ alg: "ECDH-ES", enc: "A256GCM" })
    .encrypt(publicKey);
}

/** A silent member may be on the stolen disk, and must get no key. A running server that got none would lose its vote. */
function obstacleIn({ hasQuorum, members }: ClusterView, runningServers: number): Error | undefined {
  const down = members.find((member) => !isUp(member) || member.name === "");
  if (!hasQuorum) return refused(action, "etcd has no quorum", "see `heddle server ls`");
  if (down)
    return refused(
      action,
      `no answer from ${labelOf(down)}`,
      `start that server, or run \`heddle server forget ${shellWord(labelOf(down))}\``,
    );
  // The younger of two voters is no member for a moment, while it becomes a learner.
  if (votersOf(members).length === 2 || runningServers > members.length)
    return refused(action, "the members are changing", "try again in a minute");
  return undefined;
}

function missing(names: readonly string[]): never {
  throw refused(
    action,
    `${names.join(", ")} did not store the new key`,
    "check with `heddle status` there that the server runs, in this release",
  );
}
