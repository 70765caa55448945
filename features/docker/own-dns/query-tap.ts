/**
 * Takes the UDP queries for Docker's resolver in one container. It answers a query in that resolver's name, or sends it again with the
 * same source and content, so that Docker, policies and servers see what they would see without it.
 *
 * Cost: six descriptors, which keep the namespace alive.
 */
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import type { Datagram, DatagramSender, Kernel } from "../../../kernel/index.ts";
import { TableKeeper } from "../../../overlay/index.ts";
import { declared } from "../declared.ts";
import { ownDnsLimits } from "./limits.ts";
import { divertedFor, divertedSet, dnsPort, logGroup, ownDnsTable, passedHopLimit } from "./table.ts";

/** Returns undefined for a query that Docker shall get. */
type Answer = (query: Uint8Array) => Promise<Uint8Array | undefined>;

export class QueryTap {
  /** Resolves when the queries arrive here. @throws KERNEL_* */
  readonly opened: Promise<unknown>;
  readonly #inside: Kernel;
  readonly #clock: Clock;
  readonly #answer: Answer;
  readonly #keeper: TableKeeper;
  readonly #closed = new AbortController();
  readonly #inProgress = new Set<Promise<void>>();
  #sender: Promise<DatagramSender> | undefined;
  #table = ownDnsTable([]);
  /** The changes of the table, one after the other. */
  #writes: Promise<unknown>;
  #isClosing = false;

  /** @param inside the container's namespace, which `close` closes */
  constructor(inside: Kernel, clock: Clock, answer: Answer) {
    this.#inside = inside;
    this.#clock = clock;
    this.#answer = answer;
    this.#keeper = new TableKeeper({ kernel: inside, tables: [declared.tables.ownDns] });
    this.opened = this.#open();
    this.#writes = this.opened.catch(() => undefined);
  }

  /** Extends the diversion, and restores a table that the container has removed. @throws KERNEL_* */
  renew(contested?: readonly string[]): Promise<void> {
    if (this.#isClosing) return Promise.resolve();
    if (contested) this.#table = ownDnsTable(contested);
    const attempt = async () => {
      await this.#keeper.apply([this.#table]);
      await this.#divertFor(ownDnsLimits.diversionMs);
    };
    const done = this.#writes.then(() => attempt().catch(attempt));
    this.#writes = done.catch(() => undefined);
    return done;
  }

  /** Leaves the queries to Docker at once. @param keepsTable the contested names stay away from Docker @throws KERNEL_* */
  async close(keepsTable: boolean): Promise<void> {
    this.#isClosing = true;
    try {
      await this.#writes;
      // A missing table diverts nothing either.
      await this.#divertFor(1).catch(() => undefined);
      // The last queries still wait in the socket.
      await this.#clock.sleep(2 * ownDnsLimits.namespacePollMs);
      await waitAtMost(this.#clock, ownDnsLimits.drainMs, Promise.all(this.#inProgress));
      if (!keepsTable) await this.#keeper.apply([]);
    } finally {
      this.#closed.abort();
      (await this.#sender?.catch(() => undefined))?.close();
      this.#inside.close();
    }
  }

  /** The table comes first, because a starting container may not wait. Its client repeats a query that nobody has read. */
  async #open(): Promise<void> {
    const applied = this.#keeper.apply([this.#table]);
    this.#sender = this.#inside.openDatagramSender?.(passedHopLimit);
    const tapped = this.#inside.tapDatagrams?.(logGroup, (each) => this.#receive(each), this.#closed.signal);
    await Promise.all([applied, this.#sender, tapped]);
  }

  #divertFor(timeoutMs: number): Promise<void> {
    return this.#keeper.renew(this.#table, divertedSet, [divertedFor(timeoutMs)]);
  }

  #receive(query: Datagram): void {
    if (this.#inProgress.size >= ownDnsLimits.divertedQueriesMax) return;
    const done: Promise<void> = this.#handle(query)
      // The client repeats a query that could not be sent.
      .catch(() => undefined)
      .finally(() => this.#inProgress.delete(done));
    this.#inProgress.add(done);
    detach("divert the queries of Docker's resolver", done);
  }

  async #handle(query: Datagram): Promise<void> {
    const { source, sourcePort, destination, port } = query;
    const payload = await this.#answer(query.payload);
    (await this.#sender)?.send(
      payload
        ? { source: destination, sourcePort: port, destination: source, port: sourcePort, payload }
        : { ...query, port: dnsPort },
    );
  }
}
