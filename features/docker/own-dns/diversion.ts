/**
 * Lets Heddle answer before Docker's resolver, for the containers that need it (docker-names.ts). Docker keeps its own records, and
 * answers while no agent runs, except for the names that two projects share.
 *
 * Docker tells a container's settings only after its start, when its first query may be on its way. So every starting container is
 * diverted until its inspection. From version 28 on, Docker joins a network when the namespace exists, and waits for this. An older one
 * calls no driver between the creation of the namespace and the start of the program, so the agent watches for the namespace.
 *
 * A review waits for no run of nft, because the first query of a starting container waits for the next review.
 *
 * Cost: two runs of nft per start. Per diverted container, one netlink request in two seconds, and a trip through the agent per query.
 */
import { statfsSync, statSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import type { Ip } from "../../../base/addr/index.ts";
import { type Clock, Runner, waitAtMost } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { Slots } from "../../../base/queue/index.ts";
import type { BeforeDocker, NameHolder } from "../../../dns/index.ts";
import type { Kernel } from "../../../kernel/index.ts";
import { removeTables } from "../../../overlay/index.ts";
import { projectOf } from "../../../registry/index.ts";
import { declared } from "../declared.ts";
import { findEngine } from "../engine-dns/engine-process.ts";
import { hasOwnDns } from "../engine-dns/other-resolvers.ts";
import type { ContainerFacts } from "../registrar/facts.ts";
import { markProcess } from "../registrar/process-watch.ts";
import {
  clientAddress,
  foreignNames,
  isInSwarm,
  isPlain,
  localHolders,
  needsDiversion,
  rivalsOf,
} from "./docker-names.ts";
import { ownDnsLimits as limits } from "./limits.ts";
import { QueryTap } from "./query-tap.ts";

const action = "divert the queries of Docker's resolver";
/** NSFS_MAGIC of statfs(2). */
const namespaceType = 0x6e736673;

export interface DiversionOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly running: () => readonly ContainerFacts[];
  readonly sandboxKeyOf: (container: ContainerFacts) => string | undefined;
  readonly isRaised: () => boolean;
  /** Returns the reply, unless Docker shall get the query. */
  readonly answer: (query: Uint8Array, client: Ip, rules: BeforeDocker) => Promise<Uint8Array | undefined>;
  readonly holders: (name: string, network: string) => Promise<readonly NameHolder[]>;
  /** Returns the names that both this stack and another one have in these networks. */
  readonly sharedAliases: (stack: string, networks: readonly string[]) => readonly string[];
  readonly onFailure: (error: unknown) => void;
}

interface Diverted {
  readonly tap: QueryTap;
  readonly sinceMs: number;
  /** Resolves when the container is inspected, or its diversion ends. */
  readonly decided: PromiseWithResolvers<void>;
  /** Absent until then. */
  facts?: ContainerFacts;
  contested: readonly string[];
}

export class Diversion {
  readonly #options: DiversionOptions;
  readonly #reviews: Runner;
  readonly #renewals: Runner;
  /** By the ID of the namespace. */
  readonly #diverted = new Map<string, Diverted>();
  readonly #closing = new Map<string, Promise<void>>();
  readonly #slots = new Slots(limits.tableChangesMax);
  /** The tables that are about to be loaded or removed, by the ID of the namespace. */
  readonly #queued = new Map<string, Promise<void>>();
  /** The namespaces of the running containers that have been examined, by their ID and pid; undefined if the agent cannot see one. */
  #namespaces = new Map<string, string | undefined>();
  /** The times of failures, by the ID of the namespace. */
  readonly #failed = new Map<string, number>();
  #running: readonly ContainerFacts[] = [];
  #enginePid: number | undefined;
  #isClosed = false;

  constructor(options: DiversionOptions) {
    const { clock } = options;
    this.#options = options;
    this.#reviews = new Runner({ action, clock, retryMs: limits.reviewMs, pass: () => this.#review() });
    this.#renewals = new Runner({ action, clock, pass: async () => this.#renew() });
  }

  /** Diverts the queries of a starting container. Never rejects. @param isCertain it joins a Swarm's network */
  async expect(sandboxKey: string, isCertain: boolean): Promise<void> {
    const { clock } = this.#options;
    const path = this.#inEngine(sandboxKey);
    if (path === undefined) return;
    const untilMs = clock.monotonicMs() + limits.startingMs;
    const divert = async () => {
      while (!isNamespace(path)) {
        if (this.#isClosed || clock.monotonicMs() > untilMs) return;
        await clock.sleep(limits.namespacePollMs);
      }
      const diverted = await this.#divert(path, isCertain ? limits.startingMs : limits.inspectionWaitMs);
      this.#reviews.request();
      await diverted?.tap.opened;
    };
    const exists = isNamespace(path);
    // The review tries again, and reports a failure.
    const done = divert().catch(() => undefined);
    if (exists) await done;
  }

  /** Call it when a container has changed, or `sharedAliases` may have another result. */
  review(): void {
    this.#reviews.request();
  }

  serves(facts: ContainerFacts): boolean {
    return this.#diverted.get(this.#namespaces.get(keyOf(facts)) ?? "")?.facts !== undefined;
  }

  /** Returns the containers that need the diversion, and lack it. */
  unserved(): readonly ContainerFacts[] {
    return this.#running.filter((facts) => {
      if (!this.#namespaces.has(keyOf(facts)) || !needsDiversion(facts, this.#options.isRaised()))
        return false;
      const netns = this.#namespaces.get(keyOf(facts));
      return netns === undefined || this.#failed.has(netns);
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#reviews.close(), this.#renewals.close(), ...this.#queued.values()]);
    for (const [netns, { facts }] of this.#diverted) this.#end(netns, facts !== undefined);
    await Promise.all(this.#closing.values());
  }

  #review(): void {
    const { clock, isRaised } = this.#options;
    const running = this.#options.running();
    this.#running = running;
    const known = this.#namespaces;
    const members = running.filter((facts) => facts.attachments.length > 0);
    this.#namespaces = new Map(
      members.map((each) => [keyOf(each), known.get(keyOf(each)) ?? this.#namespaceOf(each)]),
    );
    const present = new Set(this.#namespaces.values());
    for (const netns of this.#failed.keys()) if (!present.has(netns)) this.#failed.delete(netns);
    for (const [netns, { facts, sinceMs }] of this.#diverted)
      if (!present.has(netns) && (facts || clock.monotonicMs() - sinceMs > limits.startingMs))
        this.#end(netns, false);
    for (const facts of members) {
      const netns = this.#namespaces.get(keyOf(facts));
      if (netns === undefined) continue;
      const isWanted =
        clientAddress(facts) !== undefined && (this.serves(facts) || needsDiversion(facts, isRaised()));
      const failedAtMs = this.#failed.get(netns) ?? Number.NEGATIVE_INFINITY;
      const diverted = this.#diverted.get(netns);
      if (diverted && isWanted) decide(diverted, facts);
      else if (diverted) this.#end(netns, false);
      else if (!isWanted && !known.has(keyOf(facts)))
        this.#enqueue(netns, facts, () => this.#removeLeftover(facts));
      else if (isWanted && clock.monotonicMs() - failedAtMs >= limits.reviewMs / 2)
        this.#enqueue(netns, facts, () => this.#serve(facts));
    }
    if (this.#diverted.size + this.#queued.size + this.#failed.size === 0) return;
    detach(action, this.#withholdContested(running));
    this.#reviews.requestIn(limits.reviewMs);
  }

  #enqueue(netns: string, facts: ContainerFacts, change: () => Promise<void>): void {
    if (this.#queued.has(netns)) return;
    const done = this.#slots
      .run(async () => {
        // The container may have ended meanwhile.
        if (this.#isClosed || this.#namespaceOf(facts) !== netns) return;
        await change();
        this.#reviews.requestIn(limits.afterChangeMs);
      })
      .catch((error: unknown) => this.#fail(netns, error))
      .finally(() => this.#queued.delete(netns));
    this.#queued.set(netns, done);
  }

  async #serve(facts: ContainerFacts): Promise<void> {
    const diverted = await this.#divert(pathOf(facts), 0);
    if (diverted) decide(diverted, facts);
    await diverted?.tap.opened;
  }

  async #divert(path: string, inspectionWaitMs: number): Promise<Diverted | undefined> {
    const { kernel, clock } = this.#options;
    const inside = await kernel.inside(path);
    const netns = inside.netnsId;
    await this.#closing.get(netns);
    if (this.#isClosed || this.#diverted.has(netns)) {
      inside.close();
      return this.#diverted.get(netns);
    }
    const diverted: Diverted = {
      tap: new QueryTap(inside, clock, async (query) => {
        if (!diverted.facts) await waitAtMost(clock, inspectionWaitMs, diverted.decided.promise);
        return diverted.facts && this.#answer(query, diverted.facts);
      }),
      sinceMs: clock.monotonicMs(),
      decided: Promise.withResolvers(),
      contested: [],
    };
    this.#diverted.set(netns, diverted);
    diverted.tap.opened
      .then(() => this.#failed.delete(netns))
      .catch((error: unknown) => this.#fail(netns, error));
    if (this.#diverted.size === 1) this.#renewals.requestIn(limits.diversionMs / 3);
    return diverted;
  }

  async #answer(query: Uint8Array, facts: ContainerFacts): Promise<Uint8Array | undefined> {
    const client = clientAddress(facts);
    return (
      client &&
      this.#options.answer(query, client, {
        rivalsOf: (name) => rivalsOf(facts, name, this.#running),
        localHolders: (name) => localHolders(name, this.#running),
        // Its own server may be a real Consul.
        hasOwnDomains: hasOwnDns(facts),
        waitMs: isInSwarm(facts) ? limits.swarmLookupMs : limits.lookupMs,
      })
    );
  }

  #renew(): void {
    for (const [netns, { tap }] of this.#diverted)
      tap.renew().catch((error: unknown) => this.#fail(netns, error));
    if (this.#diverted.size > 0) this.#renewals.requestIn(limits.diversionMs / 3);
  }

  /** The containers of one project with the same networks have the same names. Cost: one view per network and foreign name. */
  async #withholdContested(running: readonly ContainerFacts[]): Promise<void> {
    const clients = [...this.#diverted].flatMap(([netns, diverted]) =>
      diverted.facts ? { netns, diverted, facts: diverted.facts } : [],
    );
    const alike = Map.groupBy(clients, ({ facts }) => `${projectOf(facts.labels)} ${facts.networkIds}`);
    for (const group of alike.values()) {
      const contested = group[0] ? await this.#contested(group[0].facts, running) : [];
      if (running !== this.#running) return;
      for (const { netns, diverted } of group) {
        if (isDeepStrictEqual(contested, diverted.contested)) continue;
        diverted.contested = contested;
        this.#slots
          .run(() => diverted.tap.renew(diverted.contested))
          .catch((error: unknown) => this.#fail(netns, error));
      }
    }
  }

  async #contested(client: ContainerFacts, running: readonly ContainerFacts[]): Promise<string[]> {
    const { isRaised, holders, sharedAliases } = this.#options;
    const project = projectOf(client.labels);
    // The previous release would not remove the rules.
    if (project === undefined || !isRaised()) return [];
    const networks = client.attachments.map(({ network }) => network);
    const ofProjects = foreignNames(
      client,
      running.filter((each) => !isPlain(each)),
    );
    const ifOwn = async (name: string) => {
      const all = await Promise.all(networks.map((network) => holders(name, network)));
      const isHeld = all
        .flat()
        .some((each) => each.project === project && (!each.isClaim || ofProjects.has(name)));
      return isHeld || rivalsOf(client, name, running).own.length > 0 ? [name] : [];
    };
    const local = await Promise.all([...foreignNames(client, running)].map(ifOwn));
    return [...new Set([...sharedAliases(project, networks), ...local.flat()])]
      .filter((name) => !client.task?.overlayNames.includes(name))
      .sort()
      .slice(0, limits.contestedNamesMax);
  }

  /** An earlier run of the agent may have withheld names that no other project has any more. */
  async #removeLeftover(facts: ContainerFacts): Promise<void> {
    const inside = await this.#options.kernel.inside(pathOf(facts));
    await removeTables(inside, [declared.tables.ownDns]).finally(() => inside.close());
  }

  /** Returns undefined if the container's pid is no longer its own, or belongs to another pid namespace. */
  #namespaceOf(facts: ContainerFacts): string | undefined {
    const netns = namespaceAt(pathOf(facts));
    if (netns === undefined || markProcess(facts.pid, facts.id)) return netns;
    // Some runtimes give a container no control group with its ID.
    const sandboxKey = this.#options.sandboxKeyOf(facts);
    return sandboxKey && namespaceAt(this.#inEngine(sandboxKey)) === netns ? netns : undefined;
  }

  /** The engine may see other files than this process, and an absolute link would lead out of its root. */
  #inEngine(path: string): string | undefined {
    this.#enginePid = findEngine(this.#enginePid)?.pid;
    if (this.#enginePid === undefined) return undefined;
    return `/proc/${this.#enginePid}/root${path.replace(/^\/var\/run\//, "/run/")}`;
  }

  #fail(netns: string, error: unknown): void {
    const facts = this.#running.find((each) => this.#namespaces.get(keyOf(each)) === netns);
    this.#end(netns, true);
    // Otherwise the container has just ended.
    if (!facts || this.#namespaceOf(facts) !== netns) return;
    if (!this.#failed.has(netns)) this.#options.onFailure(error);
    this.#failed.set(netns, this.#options.clock.monotonicMs());
  }

  #end(netns: string, keepsTable: boolean): void {
    const diverted = this.#diverted.get(netns);
    if (!diverted) return;
    this.#diverted.delete(netns);
    diverted.decided.resolve();
    const closed = diverted.tap.close(keepsTable).catch(this.#options.onFailure);
    this.#closing.set(
      netns,
      closed.finally(() => this.#closing.delete(netns)),
    );
  }
}

const keyOf = ({ id, pid }: ContainerFacts) => `${id} ${pid}`;
const pathOf = ({ pid }: ContainerFacts) => `/proc/${pid}/ns/net`;

function decide(diverted: Diverted, facts: ContainerFacts): void {
  diverted.facts = facts;
  diverted.decided.resolve();
}

function namespaceAt(path: string | undefined): string | undefined {
  try {
    const stats = path === undefined ? undefined : statSync(path);
    return stats && `${stats.dev}:${stats.ino}`;
  } catch {
    return undefined;
  }
}

function isNamespace(path: string): boolean {
  try {
    return statfsSync(path).type === namespaceType;
  } catch {
    return false;
  }
}
