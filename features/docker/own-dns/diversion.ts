/**
 * Gives a container with its own `dns` the names of other hosts. Docker answers the names of its own host, and sends all
 * other queries to the container's servers. The agent takes those queries from the container's interface. It answers the
 * names of containers, and sends every other query again from within the container, with the same source and content. So
 * policies, NAT and the server see what they would see without this.
 *
 * Docker tells a container's settings only after its start, when its first query may be on its way. So the queries of
 * every starting container wait for the inspection.
 *
 * Cost: one trip through the agent per query, and one raw socket per container.
 */
import { familyOf, type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import { type Clock, every, type Timer, waitAtMost } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import type { Datagram, DatagramSender, Kernel, TimedElement } from "../../../kernel/index.ts";
import { TableKeeper } from "../../../overlay/index.ts";
import { hasOwnDns } from "../engine-dns/other-resolvers.ts";
import type { ContainerFacts } from "../registrar/facts.ts";
import { ownDnsLimits } from "./limits.ts";
import { logGroup, ownDnsTable, passedHopLimit, type SetName, timed } from "./table.ts";

export interface DiversionOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  /** Returns the running containers; undefined until the first attempt to list them has ended. */
  readonly containers: () => readonly ContainerFacts[] | undefined;
  /** Returns false if the container's pid is no longer its own, or belongs to another pid namespace. */
  readonly isVisible: (container: ContainerFacts) => boolean;
  /** Returns the reply if the query asks for a container. */
  readonly answer: (query: Uint8Array, client: Ip) => Promise<Uint8Array | undefined>;
  readonly onFailure: (error: unknown) => void;
}

/** The way into one container. */
interface Entry {
  readonly sender: DatagramSender;
  /** The container's servers that it reaches through this node, and its source address for each. */
  readonly routes: readonly { readonly source: Ip; readonly server: Ip }[];
}

interface Client {
  readonly facts: ContainerFacts;
  readonly key: string;
  /** Opened at the first use. */
  entry?: Promise<Entry | undefined>;
  isServed?: boolean;
}

export class Diversion {
  readonly #options: DiversionOptions;
  readonly #stopped = new AbortController();
  readonly #clients = new Map<string, Client>();
  readonly #byAddress = new Map<Ip, Client>();
  readonly #learned = new Listeners();
  readonly #inProgress = new Map<Ip, number>();
  readonly #renewals: Timer;
  readonly #keeper: TableKeeper;
  /** The changes of the table, one after the other. */
  #writes: Promise<void> = Promise.resolve();
  #isFailing = false;

  /** @throws KERNEL_REFUSED */
  static async open(options: DiversionOptions): Promise<Diversion> {
    const diversion = new Diversion(options);
    try {
      await options.kernel.tapDatagrams?.(
        logGroup,
        (each) => detach("divert the queries of Docker's resolver", diversion.#receive(each)),
        diversion.#stopped.signal,
      );
    } catch (error) {
      diversion.#renewals.cancel();
      throw error;
    }
    diversion.#keeper.follow(options.clock, () => diversion.#renewAll());
    diversion.#renewAll();
    return diversion;
  }

  private constructor(options: DiversionOptions) {
    this.#options = options;
    this.#keeper = new TableKeeper({ kernel: options.kernel, tables: [ownDnsTable] });
    this.#renewals = every(ownDnsLimits.diversionMs / 3, options.clock, () => this.#renewAll());
  }

  /** Diverts the queries from the addresses of a starting container. Never rejects. */
  expect(addresses: readonly Ip[]): Promise<void> {
    const ips = addresses.filter((ip) => familyOf(ip) === 4);
    for (const ip of ips) this.#byAddress.delete(ip);
    return this.#write(
      "starting",
      ips.map((ip) => timed(ownDnsLimits.startingMs, ip)),
    );
  }

  learn(facts: ContainerFacts): void {
    const ips = addressesOf(facts);
    const key = [facts.pid, ...(facts.endpointIds ?? [])].join();
    if (this.#clients.get(facts.id)?.key === key) return;
    this.#forget(facts.id);
    if (ips.length === 0) return;
    const client: Client = { facts, key };
    this.#clients.set(facts.id, client);
    for (const ip of ips) this.#byAddress.set(ip, client);
    this.#learned.notify();
    detach(
      "divert the queries of Docker's resolver",
      this.#divert([client]).then(() =>
        this.#write(
          "starting",
          ips.map((ip) => timed(1, ip)),
        ),
      ),
    );
  }

  /** Returns false if the queries to the container's first server pass no rule of this node. */
  serves({ id }: ContainerFacts): boolean {
    return !this.#isFailing && this.#clients.get(id)?.isServed !== false;
  }

  async close(): Promise<void> {
    this.#renewals.cancel();
    this.#stopped.abort();
    for (const id of this.#clients.keys()) this.#forget(id);
    await Promise.all([this.#keeper.close(), this.#writes]);
    await this.#keeper.apply([]);
  }

  #renewAll(): void {
    const containers = this.#options.containers();
    if (containers) {
      const running = new Set(containers.map(({ id }) => id));
      // An open socket keeps the container's namespace alive.
      for (const id of this.#clients.keys()) if (!running.has(id)) this.#forget(id);
      for (const container of containers) this.learn(container);
    }
    detach("divert the queries of Docker's resolver", this.#divert([...this.#clients.values()]));
  }

  async #divert(clients: readonly Client[]): Promise<void> {
    const own = clients.filter(({ facts }) => hasOwnDns(facts));
    const entries = await Promise.all(own.map((client) => this.#entryOf(client)));
    const routes = entries.flatMap((entry) => entry?.routes ?? []);
    await this.#write(
      "servers",
      routes.map(({ source, server }) => timed(ownDnsLimits.diversionMs, source, server)),
    );
  }

  #write(set: SetName, elements: readonly TimedElement[]): Promise<void> {
    const attempt = () =>
      this.#keeper.apply([ownDnsTable]).then(() => this.#keeper.renew(ownDnsTable, set, elements));
    this.#writes = this.#writes.then(async () => {
      if (this.#stopped.signal.aborted || elements.length === 0) return;
      try {
        // The table may have gone a moment ago, as in a reload of the firewall.
        await attempt().catch(attempt);
        this.#isFailing = false;
      } catch (error) {
        if (!this.#isFailing) this.#options.onFailure(error);
        this.#isFailing = true;
      }
    });
    return this.#writes;
  }

  #forget(id: string): void {
    const client = this.#clients.get(id);
    if (!client) return;
    this.#clients.delete(id);
    for (const ip of addressesOf(client.facts))
      if (this.#byAddress.get(ip) === client) this.#byAddress.delete(ip);
    detach(
      "divert the queries of Docker's resolver",
      client.entry?.then((entry) => entry?.sender.close()),
    );
  }

  #entryOf(client: Client): Promise<Entry | undefined> {
    const { facts } = client;
    client.entry ??= this.#enter(facts)
      .catch((error: unknown) => {
        this.#options.onFailure(error);
        return undefined;
      })
      .then((entry) => {
        client.isServed = entry?.routes.some(({ server }) => server === facts.dns?.[0]) ?? false;
        return entry;
      });
    return client.entry;
  }

  async #enter(facts: ContainerFacts): Promise<Entry | undefined> {
    if (!this.#options.isVisible(facts)) return undefined;
    const inside = await this.#options.kernel.inside(`/proc/${facts.pid}/ns/net`);
    try {
      const routes: Entry["routes"][number][] = [];
      for (const server of new Set(
        facts.dns?.slice(0, ownDnsLimits.ownServersMax).filter(isIp).map(parseIp),
      )) {
        // An internal network has no route to an outside server.
        const { source, via } = (await inside.routeTo(server).catch(() => undefined)) ?? {};
        if (via && source && addressesOf(facts).includes(source)) routes.push({ source, server });
      }
      const sender = await inside.openDatagramSender?.(passedHopLimit);
      return sender && { sender, routes };
    } finally {
      inside.close();
    }
  }

  async #receive(query: Datagram): Promise<void> {
    const { source } = query;
    const count = this.#inProgress.get(source) ?? 0;
    if (count >= ownDnsLimits.divertedQueriesMax) return;
    this.#inProgress.set(source, count + 1);
    // The client repeats a query that could not be sent.
    await this.#handle(query).catch(() => undefined);
    const left = (this.#inProgress.get(source) ?? 1) - 1;
    if (left > 0) this.#inProgress.set(source, left);
    else this.#inProgress.delete(source);
  }

  async #handle(query: Datagram): Promise<void> {
    const { clock, answer } = this.#options;
    const { source, sourcePort, destination, port } = query;
    const client = await this.#whenLearned(source);
    const entry = client && (await this.#entryOf(client));
    if (!entry) return;
    const isOwnServer = entry.routes.some(({ server }) => server === destination);
    const payload =
      isOwnServer && (await waitAtMost(clock, ownDnsLimits.lookupMs, answer(query.payload, source)));
    entry.sender.send(
      payload
        ? { source: destination, sourcePort: port, destination: source, port: sourcePort, payload }
        : query,
    );
  }

  async #whenLearned(ip: Ip): Promise<Client | undefined> {
    if (!this.#byAddress.has(ip)) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const stop = this.#learned.add(() => this.#byAddress.has(ip) && resolve());
      await waitAtMost(this.#options.clock, ownDnsLimits.inspectionWaitMs, promise).finally(stop);
    }
    return this.#byAddress.get(ip);
  }
}

function addressesOf({ attachments }: ContainerFacts): readonly Ip[] {
  return attachments.flatMap(({ addresses }) => addresses).filter((ip) => familyOf(ip) === 4);
}
