/**
 * The services of this node's Swarm: those that it publishes as a manager, and those of its own tasks.
 *
 * Always holds: a running task keeps the last known settings of its service, also without a manager, a server or their records.
 * The journal has both lists, so that a restart of an agent changes no name and no route.
 */
import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import type { ServiceViewItem, ViewHandle } from "../../../control/index.ts";
import { readJson, writeJson } from "../../../daemon/agent/index.ts";
import {
  containerServiceName,
  type ServiceRecord,
  swarmLabels,
  swarmServicesList,
  worstStatus,
} from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { ContainerFacts } from "../registrar/facts.ts";
import {
  type DeclaredService,
  hostNetwork,
  readDeclared,
  recordsOf,
  withService,
} from "./declared-service.ts";
import { ServicePublisher, type ServicePublisherOptions } from "./service-publisher.ts";

type Services = readonly DeclaredService[];

const outdated = (services: Services): Services => services.map((each) => ({ ...each, isOutdated: true }));

const keys = { published: "swarm-services/published", own: "swarm-services/own" } as const;

export interface SwarmServicesOptions extends Pick<ServicePublisherOptions, "engine" | "networks"> {
  readonly node: string;
  readonly clock: Clock;
  readonly journal: Store;
  readonly subscribe: (view: string) => ViewHandle;
  readonly onRecords: () => void;
  /** Called when `declared` may have another result for a running task. */
  readonly onChange: () => void;
  /** Called when `sharedAliases` may have another result. */
  readonly onList: () => void;
  readonly onFailure: (error: unknown) => void;
}

interface List {
  readonly handle: ViewHandle;
  /** By ID. */
  services?: ReadonlyMap<string, DeclaredService> | undefined;
}

export class SwarmServices {
  records: readonly ServiceRecord[];
  readonly #options: SwarmServicesOptions;
  readonly #publisher: ServicePublisher;
  readonly #lists = new Map<string, List>();
  readonly #stored: Record<keyof typeof keys, Services>;
  #published: Services;
  #own: Services;
  #used: ReadonlySet<string> = new Set();
  #running: readonly ContainerFacts[] | undefined;

  static async open(options: SwarmServicesOptions): Promise<SwarmServices> {
    const read = async (key: string) => (await readJson<Services>(options.journal, key)) ?? [];
    return new SwarmServices(options, await read(keys.published), await read(keys.own));
  }

  private constructor(options: SwarmServicesOptions, published: Services, own: Services) {
    this.#options = options;
    this.#stored = { published, own };
    this.#published = outdated(published);
    this.#own = own;
    this.records = recordsOf(options.node, this.#published);
    this.#publisher = new ServicePublisher({
      ...options,
      onServices: (services) => this.#publish(services),
      onOutdated: () => this.#publish(outdated(this.#published)),
    });
  }

  get problems(): readonly Problem[] {
    return this.#publisher.problems;
  }

  /** Call it at the start, and when the networks of the fabric or the engine may have changed. */
  refresh(): void {
    this.#publisher.refresh();
  }

  /** Follows the services of exactly these networks, and those in the network `host` while one has a task here. */
  follow(used: ReadonlySet<string>): void {
    this.#used = used;
    const isOnHost = this.#running?.some((facts) => this.#networksOf(facts).includes(hostNetwork));
    const networks = isOnHost ? new Set([...used, hostNetwork]) : used;
    for (const network of networks.difference(this.#lists)) {
      const list: List = {
        handle: this.#options.subscribe(`service/${containerServiceName(swarmServicesList, network)}`),
      };
      list.handle.onChange(() => {
        list.services = undefined;
        this.#updateOwn();
        this.#options.onList();
      });
      this.#lists.set(network, list);
    }
    for (const [network, { handle }] of this.#lists) {
      if (networks.has(network)) continue;
      handle.forget();
      this.#lists.delete(network);
    }
  }

  noteRunning(containers: readonly ContainerFacts[]): void {
    this.#running = containers;
    this.follow(this.#used);
    this.#updateOwn();
  }

  declared(facts: ContainerFacts): ContainerFacts {
    return this.#networksOf(facts).length > 0 ? withService(facts, this.#servicesOf(facts)) : facts;
  }

  /** Returns the aliases that both this stack and another one have in these networks. */
  sharedAliases(stack: string, networks: readonly string[]): readonly string[] {
    const all = networks.flatMap((network) => [...(this.#listed(network)?.values() ?? [])]);
    const foreign = new Set(
      all.flatMap((each) => (each.stack === stack ? [] : [each.name, ...each.aliases])),
    );
    return all
      .flatMap((each) => (each.stack === stack ? each.aliases : []))
      .filter((name) => foreign.has(name));
  }

  async close(): Promise<void> {
    for (const { handle } of this.#lists.values()) handle.close();
    await this.#publisher.close();
  }

  /** Returns the networks whose lists have the service of a task; none for another container. */
  #networksOf({ labels, attachments, onHostNetwork }: ContainerFacts): readonly string[] {
    if (!labels[swarmLabels.serviceId]) return [];
    return onHostNetwork ? [hostNetwork] : attachments.flatMap((each) => (each.swarmId ? each.network : []));
  }

  #servicesOf(facts: ContainerFacts): Services {
    const id = facts.labels[swarmLabels.serviceId] ?? "";
    return this.#networksOf(facts).flatMap(
      (network) => this.#listed(network)?.get(id) ?? this.#lastKnown(id, network) ?? [],
    );
  }

  #lastKnown(id: string, network: string): DeclaredService | undefined {
    return this.#own.find((each) => each.id === id && each.network === network);
  }

  /**
   * The newest record of a live manager that reads its Swarm wins, and a task leaves on the word of any live one. Other records count
   * only for a service without a task here, because a Swarm that is restored from a backup has lower versions than before.
   */
  #listed(network: string): List["services"] {
    const list = this.#lists.get(network);
    if (!list?.handle.ready || list.services) return list?.services;
    const all = ([...list.handle.items.values()] as ServiceViewItem[]).flatMap(
      ({ service: record, checks }) => {
        const read = readDeclared(record, network);
        if (!read) return [];
        const { isOutdated, ...service } = read;
        const isLive = worstStatus(checks) !== "critical";
        return { service, isLive, isCurrent: isLive && !isOutdated };
      },
    );
    const services = new Map<string, DeclaredService>();
    for (const { service, isLive, isCurrent } of all.sort(
      (a, b) => Number(a.isCurrent) - Number(b.isCurrent) || a.service.version - b.service.version,
    )) {
      const leaving = new Set([
        ...(services.get(service.id)?.leaving ?? []),
        ...(isLive ? service.leaving : []),
      ]);
      const known = isCurrent ? undefined : this.#lastKnown(service.id, network);
      services.set(service.id, { ...(known ?? service), leaving: [...leaving] });
    }
    list.services = services;
    return services;
  }

  #updateOwn(): void {
    if (!this.#running) return;
    const own = [...new Set(this.#running.flatMap((facts) => this.#servicesOf(facts)))];
    if (isDeepStrictEqual(own, this.#own)) return;
    this.#own = own;
    this.#store("own", own);
    this.#options.onChange();
  }

  #publish(services: Services): void {
    if (isDeepStrictEqual(services, this.#published)) return;
    this.#published = services;
    this.records = recordsOf(this.#options.node, services);
    this.#store("published", services);
    this.#options.onRecords();
  }

  #store(list: keyof typeof keys, services: Services): void {
    const lasting = services.map(({ isOutdated: _, ...each }) => ({ ...each, leaving: [] }));
    if (isDeepStrictEqual(lasting, this.#stored[list])) return;
    this.#stored[list] = lasting;
    writeJson(this.#options.journal, keys[list], lasting).catch(this.#options.onFailure);
  }
}
