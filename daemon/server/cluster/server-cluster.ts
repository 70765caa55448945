/**
 * Lists and removes servers. With a replicated store, the members of etcd decide who is a server, and the roster follows
 * them: a server whose member was removed stops listing itself, and the others then forget it. A removal therefore has
 * one step, and a kill cannot leave it half done.
 */
import type { ClusterBackend, ServerList } from "../../../api/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { ClusterView, EtcdMember } from "../../../etcd/index.ts";
import type { Replication } from "../replication/replication.ts";
import type { ServerWatch } from "../reports/server-watch.ts";
import type { ServerStore } from "../server-store.ts";
import { plainList, replicatedList, serverOfMember } from "./server-list.ts";

export interface ClusterParts {
  readonly replication: Pick<Replication, "member">;
  readonly storage: Pick<ServerStore, "shared">;
  readonly watch: Pick<ServerWatch, "roster" | "store">;
  /** Removes this server from the service `consul`. */
  readonly delist: () => Promise<unknown>;
  readonly onForgotten: () => void;
}

export class ServerCluster implements ClusterBackend {
  readonly #parts: ClusterParts;
  #delisting: Promise<unknown> | undefined;
  #leaving = 0;

  constructor(parts: ClusterParts) {
    this.#parts = parts;
  }

  /** True while a client waits for `leave`. */
  get isLeaving(): boolean {
    return this.#leaving > 0;
  }

  async list(): Promise<ServerList> {
    const { member } = this.#parts.replication;
    if (!member)
      return plainList(
        this.#parts.watch.store(),
        this.#parts.storage.shared,
        this.#parts.watch.roster.list(),
      );
    const view = await member.members();
    return replicatedList(view, this.#parts.watch.roster.list(), member.problems(view));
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
    const [found, ...others] = (member ? (await this.list()).servers : []).filter(
      ({ id, name, address, etcd }) => [id, name.toLowerCase(), address, etcd?.address].includes(wanted),
    );
    if (!member || !found?.etcd || others.some(({ etcd }) => etcd)) return roster.forget(nameOrAddress);
    if (found.state === "present" && found.etcd.state === "answering")
      throw new FabricError(
        "DAEMON_SERVER_RUNNING",
        `forget server ${found.name}: the server is running; run \`heddle server leave\` on its host`,
      );
    await member.forget(found.etcd.address);
    // The next pass repeats this, also for a server whose presence has yet to expire.
    await this.follow(member, await member.members()).catch(() => undefined);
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
      await member.leave();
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
    const retired = (view: ClusterView | undefined) => {
      const servers = view?.hasQuorum ? roster.list() : [];
      const kept = view?.members.map((each) => serverOfMember(each, servers));
      return servers.filter((server) => server.state === "missing" && !kept?.includes(server));
    };
    if (retired(known ?? member.lastView).length === 0) return;
    // The last view may be older than a join.
    for (const { id } of retired(known ?? (await member.members()))) await roster.forget(id);
  }
}
