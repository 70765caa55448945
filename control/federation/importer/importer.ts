/** All links of one server: it starts and stops them as the store says, orders them, and gives them the local ranges. */
import { Runner } from "../../../base/clock/index.ts";
import type { FederationContext } from "../federation-context.ts";
import type { LocalRanges } from "./border.ts";
import { byDistance } from "./distance.ts";
import { FailoverMemory } from "./failover-memory.ts";
import { Link, type LinkListener } from "./link.ts";

export class Importer {
  readonly #context: FederationContext;
  readonly #listener: LinkListener;
  readonly #memory: FailoverMemory;
  /** Nearest first. */
  #links: readonly Link[] = [];
  #ranges: LocalRanges;
  readonly #updates: Runner;
  #isClosed = false;

  /** @throws STORE_UNAVAILABLE */
  static async open(context: FederationContext, listener: LinkListener): Promise<Importer> {
    return new Importer(context, listener, await localRanges(context));
  }

  private constructor(context: FederationContext, listener: LinkListener, ranges: LocalRanges) {
    this.#context = context;
    this.#ranges = ranges;
    this.#memory = new FailoverMemory(context);
    this.#listener = {
      ...listener,
      measured: () => {
        this.#links = byDistance(this.#links);
        listener.measured();
      },
    };
    this.#updates = new Runner({
      action: "update the ranges of links",
      clock: context.clock,
      intervalMs: context.limits.linkRangesMs,
      pass: async () => {
        await this.#memory.sweep();
        await this.#refreshRanges();
      },
      onFailure: (error) => context.log({ kind: "linkUpdateFailed", error }),
    });
    this.#updates.start();
  }

  /** Nearest first; broken links come last. */
  links(): readonly Link[] {
    return this.#links.toSorted((a, b) => Number(a.broken.aborted) - Number(b.broken.aborted));
  }

  find(name: string): Link | undefined {
    return this.#links.find((link) => link.name === name);
  }

  reconcile(): void {
    const { records, log } = this.#context;
    const previous = this.#links;
    this.#links = this.#links.filter(
      ({ name, certificate }) => records.links.get(name)?.key === certificate.record.key,
    );
    for (const [name, record] of records.links) {
      try {
        const link = this.find(name);
        if (link) link.certificate.adopt(record);
        else
          this.#links = [...this.#links, new Link(name, record, this.#ranges, this.#context, this.#listener)];
      } catch (error) {
        log({ kind: "linkUpdateFailed", link: name, error });
      }
    }
    const removed = previous.filter((link) => !this.#links.includes(link));
    const added = this.#links.filter((link) => !previous.includes(link));
    for (const link of removed) link.close();
    for (const link of [...removed, ...added]) this.#listener.changed(link);
  }

  close(): void {
    this.#isClosed = true;
    this.#updates.stop();
    this.#memory.close();
    for (const link of this.#links) link.close();
  }

  async #refreshRanges(): Promise<void> {
    const ranges = await localRanges(this.#context);
    if (this.#isClosed || JSON.stringify(ranges) === JSON.stringify(this.#ranges)) return;
    this.#ranges = ranges;
    await Promise.all(this.#links.map((link) => link.setRanges(ranges)));
  }
}

async function localRanges({
  pools,
  registry,
  hostNetworks,
  dnsDomains,
}: FederationContext): Promise<LocalRanges> {
  return {
    pools: [...(await pools()), ...registry.serviceRanges],
    hostNetworks: hostNetworks(),
    dnsDomains,
    nodes: registry.nodes().flatMap(({ fabric }) => fabric?.underlay ?? []),
  };
}
