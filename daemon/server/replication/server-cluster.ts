/**
 * Lists and removes servers. With a replicated store, the members of etcd decide who is a server, and the roster follows
 * them: a server whose member was removed stops listing itself, and the others then forget it. A removal therefore has
 * one step, and a kill cannot leave it half done.
 */

import type { ClusterBackend, ServerList } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { describeProblem, type Problem } from "../../../base/problems/index.ts";
import { count } from "../../../base/text/index.ts";
import { Onsets } from "../reports/onsets.ts";
import type { ServerWatch } from "../reports/server-watch.ts";
import type { ServerStore } from "../server-store.ts";
import type { IntendedServers } from "./intended-servers.ts";
import type { ClusterView } from "./member/cluster-view.ts";
import type { EtcdMember } from "./member/etcd-member.ts";
import type { Rendezvous } from "./rendezvous.ts";
import type { Replication } from "./replication.ts";
import { plainList, replicatedList, serverOfMember } from "./server-list.ts";

export interface ClusterParts {
  readonly replication: Pick<Replication, "member">;
  readonly storage: Pick<ServerStore, "shared">;
  readonly watch: Pick<ServerWatch, "roster" | "store">;
  readonly intended: IntendedServers;
  readonly rendezvous: () => Promise<Rendezvous>;
  readonly clock: Clock;
  readonly barrier: () => Promise<unknown>;
  /** Removes this server from the service `consul`. */
  readonly delist: () => Promise<unknown>;
  /** Lets the other servers confirm reads without the server of this member. */
  readonly vacateSeat?: (member: string) => Promise<void>;
  readonly onForgotten: () => void;
  readonly templates: () => NonNullable<ServerList["templates"]>;
}

/** Time for a new server to load the store. */
const serverStartMs = 30_000;

export class ServerCluster implements ClusterBackend {
  readonly #parts: ClusterParts;
  #delisting: Promise<unknown> | undefined;
  #leaving = 0;
  readonly #withoutServer = new Onsets();

  constructor(parts: ClusterParts) {
    this.#parts = parts;
    this.#withoutServer.update([], 0);
  }

  /** True while a client waits for `leave`. */
  get isLeaving(): boolean {
    return this.#leaving > 0;
  }

  async list(): Promise<ServerList> {
    const templates = this.#parts.templates();
    return { ...(await this.#servers()), ...(templates.length > 0 && { templates }) };
  }

  async #servers(): Promise<ServerList> {
    const {
      replication: { member },
      watch,
      storage,
      intended,
    } = this.#parts;
    if (!member && storage.shared) return plainList(watch.store(), true, watch.roster.list());
    const view = await member?.members();
    const servers = watch.roster.list();
    return {
      ...(view ? replicatedList(view, servers, []) : plainList(watch.store(), false, servers)),
      intended: intended.count,
      problems: [...this.memberProblems(view), ...this.problems(view)].map(describeProblem),
    };
  }

  /** Returns the problems of this server's member and its cluster. */
  memberProblems(view = this.#parts.replication.member?.lastView): readonly Problem[] {
    const { replication, watch } = this.#parts;
    const servers = watch.roster.list();
    const running = view?.members.filter((each) => serverOfMember(each, servers)?.state === "present") ?? [];
    return (
      replication.member?.problems(
        view,
        running.map(({ name }) => name),
      ) ?? []
    );
  }

  /** Returns the problems with the number of servers. */
  problems(view = this.#parts.replication.member?.lastView): readonly Problem[] {
    const servers = this.#count(view);
    return servers === undefined ? [] : [...this.#unstarted(view), ...this.#parts.intended.problems(servers)];
  }

  /** A server that has never started is in no roster, although its etcd runs. */
  #unstarted(view: ClusterView | undefined): Problem[] {
    const { watch, clock } = this.#parts;
    const servers = watch.roster.list();
    const names = (view?.members ?? [])
      .filter((member) => member.state === "answering" && !serverOfMember(member, servers))
      .map(({ name }) => name);
    const nowMs = clock.monotonicMs();
    this.#withoutServer.update(names, nowMs);
    return names
      .filter((name) => nowMs - (this.#withoutServer.of(name).sinceMs ?? nowMs) >= serverStartMs)
      .map((name) => ({ code: "server-unstarted", subject: name, facts: { name } }));
  }

  async expect(servers: number): Promise<void> {
    const current = this.#count(await this.#parts.replication.member?.members());
    const refused = (why: string) =>
      new FabricError("ETCD_CHANGE_REFUSED", `expect ${count(servers, "server")}: ${why}`);
    if (current === undefined)
      throw refused("the store is your own etcd or Consul, or has no quorum; see `heddle server ls`");
    if (servers < current)
      throw refused(
        `the fabric has ${current}; remove one with \`heddle server leave\` or \`heddle forget NAME\``,
      );
    const { membersMax } = (await import("./member/limits.ts")).memberLimits;
    if (servers > membersMax) throw refused(`the maximum is ${membersMax}; choose a smaller number`);
    await this.#parts.intended.set(servers);
  }

  /** Counts running and missing servers. Returns undefined if that is unknown, or the operator runs the store. */
  #count(view: ClusterView | undefined): number | undefined {
    const { storage, watch } = this.#parts;
    if (!storage.shared) return 1;
    if (!view?.hasQuorum) return undefined;
    // The younger of two voters is no member for a moment, while it becomes a learner. After a forced recovery,
    // however, the lost majority counts as present until its pulses are overdue.
    const present = watch.roster.list().filter(({ state }) => state === "present");
    return present.length === view.members.length + 1 ? present.length : view.members.length;
  }

  recent(): ServerList | undefined {
    const view = this.#parts.replication.member?.lastView;
    return view && replicatedList(view, this.#parts.watch.roster.list(), []);
  }

  async forget(nameOrAddress: string): Promise<void> {
    await this.#forget(nameOrAddress);
    this.#parts.onForgotten();
  }

  async #forget(nameOrAddress: string): Promise<void> {
    const { member } = this.#parts.replication;
    const { roster } = this.#parts.watch;
    const wanted = nameOrAddress.toLowerCase();
    // `heddle server ls` shows the address of the member with the port of the server.
    const host = wanted.replace(/^\[(.*)\]:\d+$|^([^:]*):\d+$/, "$1$2");
    const [found, ...others] = (member ? (await this.list()).servers : []).filter(
      ({ id, name, address, etcd }) =>
        [id, name.toLowerCase(), address, etcd?.address].includes(wanted) || etcd?.address === host,
    );
    if (!member || !found?.etcd || others.some(({ etcd }) => etcd)) return roster.forget(nameOrAddress);
    if (found.state === "present" && found.etcd.state === "answering")
      throw new FabricError(
        "DAEMON_SERVER_RUNNING",
        `forget server ${found.name}: the server is running; run \`heddle server leave\` on its host`,
      );
    const { address } = found.etcd;
    const lost = member.lastView?.members.find((each) => each.address === address);
    // First, because a member that is gone can no longer be named. Without a quorum, the removal gives the better error.
    if (lost && member.lastView?.hasQuorum) await this.#parts.vacateSeat?.(lost.id);
    await member.forget(address);
    await this.#forgetAddresses(found.name);
    // The next pass repeats this, also for a server whose presence has yet to expire.
    await this.follow(member, await member.members()).catch(() => undefined);
  }

  /** A server that never started would stay a guest of etcd's ports. Other records are only left over. */
  async #forgetAddresses(name: string): Promise<void> {
    const forgetting = this.#parts.rendezvous().then((rendezvous) => rendezvous.forget(name));
    await forgetting.catch(() => undefined);
  }

  async move(): Promise<void> {
    const { replication, rendezvous, clock } = this.#parts;
    if (!replication.member || replication.member.isRemoved)
      throw new FabricError(
        "ETCD_CHANGE_REFUSED",
        "move this server to its public address: it runs no member of etcd; --public-address alone is enough",
      );
    return (await import("./move.ts")).moveMember(replication.member, await rendezvous(), clock);
  }

  /** Does nothing unless Heddle runs the etcd. @throws ETCD_CHANGE_REFUSED, ETCD_START */
  async replaceAuthority(): Promise<void> {
    const { replication, rendezvous, watch, clock, barrier } = this.#parts;
    if (!replication.member) return;
    const runningServers = () => watch.roster.list().filter(({ state }) => state === "present").length;
    const { replaceAuthority } = await import("./new-authority.ts");
    await replaceAuthority(replication.member, await rendezvous(), { clock, runningServers, barrier });
  }

  async leave(): Promise<void> {
    const { member } = this.#parts.replication;
    if (!member) {
      const why = this.#parts.storage.shared
        ? "the store is your own etcd or Consul; stop this server, then run `heddle server forget NAME` on another one"
        : "this is the only server, and has the only copy of the store; to stop it, run `heddle down`";
      throw new FabricError("ETCD_CHANGE_REFUSED", `leave the servers: ${why}`);
    }
    this.#leaving += 1;
    try {
      const { intended } = this.#parts;
      const remaining = member.isRemoved ? intended.count : Math.max(1, intended.count - 1);
      await member.leave();
      // The other members still serve this process. If they do not, the status names the command that lowers the number.
      const lower = () => intended.set(remaining);
      // The first write may still go to the member that has just ended.
      await lower()
        .catch(lower)
        .catch(() => undefined);
      await this.follow(member);
    } finally {
      this.#leaving -= 1;
    }
  }

  /** Brings the roster in line with the members. @throws errors of the store */
  async follow(member: EtcdMember, known?: ClusterView): Promise<void> {
    const { roster } = this.#parts.watch;
    if (member.isRemoved) {
      roster.leave();
      this.#delisting ??= this.#parts.delist();
      await this.#delisting;
      return;
    }
    await this.#noteGrowth(member);
    const retired = (view: ClusterView | undefined) => {
      const servers = view?.hasQuorum ? roster.list() : [];
      const kept = view?.members.map((each) => serverOfMember(each, servers));
      return servers.filter((server) => server.state === "missing" && !kept?.includes(server));
    };
    if (retired(known ?? member.lastView).length === 0) return;
    // The last view may be older than a join.
    for (const { id } of retired(known ?? (await member.members()))) await roster.forget(id);
  }

  async #noteGrowth(member: EtcdMember): Promise<void> {
    const { watch, intended } = this.#parts;
    const running = (view: ClusterView | undefined) => {
      const servers = view?.hasQuorum ? watch.roster.list() : [];
      return view?.members.filter((each) => serverOfMember(each, servers)?.state === "present").length ?? 0;
    };
    if (running(member.lastView) <= intended.count) return;
    // The last view may be older than a leave, which lowers the number after the removal.
    const servers = running(await member.members());
    if (servers > intended.count) await intended.set(servers);
  }
}
