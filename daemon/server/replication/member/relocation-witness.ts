/**
 * Answers a server that does not reach this member (relocation.ts): with its source, with its removal, or by admitting and
 * testing its new address. It changes nothing in the cluster; the moved server does that itself.
 */
import type { Ip } from "../../../../base/addr/index.ts";
import { closedPorts } from "../call-back.ts";
import { etcdPorts } from "./addresses.ts";
import type { MemberView } from "./cluster-view.ts";
import type { LocalMember } from "./local-member.ts";
import { type Answer, isSignedClaim, type Question, seal, unseal } from "./relocation-messages.ts";

/** Returns undefined unless the question comes from a server of this cluster. */
export async function answerMember(
  local: LocalMember,
  json: string,
  seenAs: Ip,
): Promise<string | undefined> {
  const { authority, phase, isForcing } = local.record;
  const question = unseal("question", json, authority);
  if (!question || phase !== "member" || isForcing) return undefined;
  const { id, nonce, claim } = question;
  const isAsking = (member: MemberView) => member.id === id;
  // A verdict needs a view that is younger than the question.
  const view = !claim && local.lastView?.members.some(isAsking) ? local.lastView : await local.look();
  const member = view.members.find(isAsking);
  const facts = member
    ? { listedAt: member.peerAddress, ...(claim && (await judgeClaim(local, member, claim, seenAs))) }
    : view.hasQuorum && { verdict: "removed" as const };
  return seal("answer", { nonce, seenAs, ...facts }, authority);
}

async function judgeClaim(
  local: LocalMember,
  { id, name, state, address: current, peerAddress, machine }: MemberView,
  { address, signature }: NonNullable<Question["claim"]>,
  seenAs: Ip,
): Promise<Pick<Answer, "verdict" | "unreached">> {
  // The member has moved since the first question, or the claim has taken another way than that.
  if (address !== seenAs || address === peerAddress) return {};
  if (current !== address && state === "answering") return { verdict: "running" };
  if (current !== address && state === "leaderless") return { verdict: "leaderless" };
  if (!isSignedClaim({ id, from: peerAddress, to: address }, signature, machine?.publicKey))
    return { verdict: "unproved" };
  await local.access.admitMoved(name, address);
  const [closed, peer] = await Promise.all([
    closedPorts(address, local.options.clock),
    local.askPeer(address),
  ]);
  return {
    verdict: "admitted",
    unreached: closed.length > 0 || peer?.name === name ? closed : [etcdPorts.peer],
  };
}
