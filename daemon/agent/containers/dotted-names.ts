/**
 * The list of the container names that have a dot, per network. With it, an
 * agent tells `s3.example.org` from an outside name without asking a server.
 *
 * Each node publishes one internal record per such name of its containers, and follows the lists of its own networks. A list
 * that is unknown counts as empty, so outside names never depend on a server.
 */
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import type { ServiceViewItem, ViewHandle } from "../../../control/index.ts";
import {
  containerServiceName,
  dottedNamesList,
  isInternal,
  parseContainerService,
  type ServiceRecord,
} from "../../../registry/index.ts";

/** Time after the first use of a network during which queries wait for its list. */
const firstContentMs = 2000;

/** `NAME.NETWORK.docker` with a further dot. Each start tests all records of the node, and parsing them would cost more. */
const dotted = /^(?:[^.]*\.){3}/;

const listService = (network: string) => containerServiceName(dottedNamesList, network);

interface List {
  readonly handle: ViewHandle;
  readonly isAwaited: Promise<unknown>;
  names?: ReadonlySet<string | undefined> | undefined;
}

export class DottedNames {
  readonly #subscribe: (view: string) => ViewHandle;
  readonly #clock: Clock;
  readonly #lists = new Map<string, List>();
  /** The control client knows a record by its identity. */
  #published = new Map<string, ServiceRecord>();

  constructor(subscribe: (view: string) => ViewHandle, clock: Clock) {
    this.#subscribe = subscribe;
    this.#clock = clock;
  }

  /** Returns this node's entries of the lists, given all its other records. */
  records(others: readonly ServiceRecord[]): readonly ServiceRecord[] {
    const entries = new Map<string, ServiceRecord>();
    for (const record of others) {
      const named = isInternal(record) && dotted.test(record.name) && parseContainerService(record.name);
      if (!named) continue;
      const id = `container:000000000000:${record.name}`;
      const entry = { id, name: listService(named.network), tags: [named.name], address: "", meta: {} };
      entries.set(id, this.#published.get(id) ?? { ...record, ...entry });
    }
    this.#published = entries;
    return [...entries.values()];
  }

  /** Follows the lists of exactly these networks. */
  follow(networks: ReadonlySet<string>): void {
    for (const network of networks) this.#list(network);
    for (const [network, { handle }] of this.#lists) {
      if (networks.has(network)) continue;
      handle.forget();
      this.#lists.delete(network);
    }
  }

  async has(network: string, name: string): Promise<boolean> {
    const list = this.#list(network);
    await list.isAwaited;
    if (!list.handle.ready) return false;
    const records = list.handle.items.values().map((item) => (item as ServiceViewItem).service);
    list.names ??= new Set(records.filter(isInternal).map(({ tags }) => tags[0]));
    return list.names.has(name);
  }

  close(): void {
    for (const { handle } of this.#lists.values()) handle.close();
  }

  #list(network: string): List {
    const known = this.#lists.get(network);
    if (known) return known;
    const handle = this.#subscribe(`service/${listService(network)}`);
    const isAwaited = waitAtMost(this.#clock, firstContentMs, handle.whenReady()).catch(() => undefined);
    const list: List = { handle, isAwaited };
    handle.onChange(() => {
      list.names = undefined;
    });
    this.#lists.set(network, list);
    return list;
  }
}
