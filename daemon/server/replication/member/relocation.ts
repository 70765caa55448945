/**
 * Finds out why other members are silent, if their ports admit only known addresses. Their servers tell this one whether
 * it was removed, and from which address its connections come. After a change, it claims the new address there
 * (relocation-witness.ts). One write to the record then decides the move, and the steward carries it out.
 *
 * Always holds: the member moves only to an address at which another member reaches it in both directions, and never
 * after it was seen to run on another machine.
 *
 * Cost: none while all members answer and no claim is open; otherwise one connection per member and `askSilentMs`.
 */
import { randomUUID } from "node:crypto";
import { type Ip, joinHostPort } from "../../../../base/addr/index.ts";
import { waitAtMost } from "../../../../base/clock/index.ts";
import { detach } from "../../../../base/defects/index.ts";
import { askAsMember } from "../../../../control/index.ts";
import { observedAddress } from "../../../process/address/observed-address.ts";
import { isUp, labelOf, type MemberView } from "./cluster-view.ts";
import type { LocalMember } from "./local-member.ts";
import type { Sighting } from "./member-directory.ts";
import { type Answer, type Question, seal, signClaim, unseal } from "./relocation-messages.ts";
import { type ClaimResult, judgeResults } from "./relocation-verdict.ts";
import { hostHas } from "./whereabouts.ts";

const defaultControlPort = 8502;

interface Owner {
  /** Runs the work between two passes of the steward. */
  alone(work: () => Promise<void>): Promise<void>;
  onStep(step: string): void;
}

export class Relocation {
  readonly #local: LocalMember;
  readonly #owner: Owner;
  #nextMs = 0;
  #isClosed = false;

  constructor(local: LocalMember, owner: Owner) {
    this.#local = local;
    this.#owner = owner;
  }

  /** Follows a pass of the steward, and does not delay the next one. */
  follow(): void {
    const { record, lastView: view, options } = this.#local;
    const { id, phase, isForcing, whereabouts = [] } = record;
    if (!view || id === undefined || phase !== "member" || isForcing) return;
    // The others admit a claimed address, so they answer this member although they may not reach it.
    const asked = view.members.filter(
      (member) => member.id !== id && (member.state === "silent" || this.#hasOpenClaim),
    );
    if (asked.length === 0 && this.#isSettled) this.#local.save({ sighting: undefined });
    const hasFilters = whereabouts.some(({ publicAddress }) => publicAddress);
    if (asked.length === 0 || !hasFilters || options.clock.monotonicMs() < this.#nextMs) return;
    this.#nextMs = Number.POSITIVE_INFINITY;
    // The steward reports a record that cannot be written, and the next round repeats this one.
    detach(
      "announce the address of this member",
      this.#round(id, asked)
        .catch(() => undefined)
        .then(() => {
          this.#nextMs = options.clock.monotonicMs() + options.limits.askSilentMs;
        }),
    );
  }

  close(): void {
    this.#isClosed = true;
  }

  /** True if the cluster has the member's address, and another member answers there. A copy sees the same of its original. */
  get #isSettled(): boolean {
    const { record, lastView, address } = this.#local;
    const { hasQuorum = false, members = [] } = lastView ?? {};
    const own = members.find(({ id }) => id === record.id);
    const hasCompany = members.some((member) => member !== own && isUp(member));
    return hasQuorum && hasCompany && own?.peerAddress === address && !this.#hasOpenClaim;
  }

  /** True if this machine was seen at an address that its member has not taken. */
  get #hasOpenClaim(): boolean {
    const { record, address } = this.#local;
    return record.sighting !== undefined && record.sighting.address !== address;
  }

  async #round(id: string, asked: readonly MemberView[]): Promise<void> {
    const local = this.#local;
    const { callBackMs } = local.options.limits;
    const asking = asked.map(async (other) => {
      const answer = await waitAtMost(local.options.clock, callBackMs, this.#ask(other, { id }));
      return answer ? [{ other, ...answer }] : [];
    });
    const answers = (await Promise.all(asking)).flat();
    if (answers.some(({ verdict }) => verdict === "removed"))
      return this.#change(id, async () => {
        await local.noteRemoval();
        this.#owner.onStep("stop etcd, because the other servers have removed this one");
      });
    if (answers.length === 0 && this.#isSettled) return this.#note(id, undefined);
    const sources = answers.map(({ seenAs }) => seenAs);
    const address = observedAddress(local.address, sources, hostHas);
    if (!address || !sources.includes(address) || (!local.record.publicAddress && address !== local.address))
      return;
    if (local.record.sighting?.original) return;
    const outdated = answers.flatMap(({ other, seenAs, listedAt: from }) =>
      seenAs === address && from !== undefined && from !== address ? { other, from } : [],
    );
    if (outdated.length === 0)
      return this.#change(id, async () => {
        // A kill or a partition may have come between the cluster's change and that of the record.
        if (answers.some(({ listedAt }) => listedAt === address)) local.takeAddress(address);
        local.save({ sighting: undefined });
      });
    // The certificate must name the address before the others call back.
    if (local.record.sighting?.address !== address) await this.#note(id, { address });
    const results = await Promise.all(
      outdated.map(({ other, from }) => this.#claim(other, id, from, address)),
    );
    const own = (await local.look()).members.find((member) => member.id === id);
    const verdict = judgeResults(address, results, own !== undefined && isUp(own));
    if (verdict.kind === "blocked") return this.#note(id, verdict.sighting);
    if (verdict.kind !== "move") return;
    await this.#change(id, async () => {
      if (address !== local.address) this.#owner.onStep(`follow the public address to ${address}`);
      local.takeAddress(address);
      local.save({ sighting: { address } });
      // gRPC would delay its next attempt to reach the others.
      local.disconnect();
    });
  }

  async #claim(other: MemberView, id: string, from: Ip, to: Ip): Promise<ClaimResult> {
    const local = this.#local;
    await local.certify();
    const claim = { address: to, signature: signClaim({ id, from, to }, local.record.key) };
    const { verdict, unreached = [] } = (await this.#ask(other, { id, claim })) ?? {};
    // etcd begins to listen on a further link of this host only with the move.
    const isOnOtherLink = hostHas(to) && to !== local.listenAddress;
    const isAccepted = verdict === "admitted" && (await local.askPeer(other.address))?.name === other.name;
    return { name: labelOf(other), from, verdict, unreached: isOnOtherLink ? [] : unreached, isAccepted };
  }

  /** Returns undefined if that server does not run,  or belongs to another cluster. */
  async #ask(
    { address, machine }: MemberView,
    question: Omit<Question, "nonce">,
  ): Promise<Answer | undefined> {
    const { authority } = this.#local.record;
    const nonce = randomUUID();
    const server = joinHostPort(address, machine?.controlPort ?? defaultControlPort);
    const json = await askAsMember(server, seal("question", { ...question, nonce }, authority)).catch(
      () => "",
    );
    const answer = unseal("answer", json, authority);
    return answer?.nonce === nonce ? answer : undefined;
  }

  #note(id: string, sighting: Sighting | undefined): Promise<void> {
    return this.#change(id, async () => this.#local.save({ sighting }));
  }

  /** The answers are about the member that has asked, which may have left or joined again since. */
  async #change(id: string, work: () => Promise<void>): Promise<void> {
    await this.#owner.alone(async () => {
      const { record } = this.#local;
      if (!this.#isClosed && record.id === id && record.phase === "member") await work();
    });
  }
}
