/**
 * The complete Docker driver of a node: the journal, the network and IPAM drivers, the sockets for engines, and
 * the collector.
 */
import { randomBytes } from "node:crypto";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { hostInterfaceName, type PublishedPort } from "../../../overlay/index.ts";
import type { EndpointService } from "../../../plugins/index.ts";
import type { Store } from "../../../store/index.ts";
import type { NameChange } from "../engine/event.ts";
import { AddressDriver } from "./address-driver.ts";
import type { BridgeOptions } from "./bridge-options.ts";
import { Collector, type CollectorLimits, type CollectReport, type DockerEngine } from "./collector.ts";
import { DockerPlugin, type DockerPluginLimits, type DockerPluginOptions } from "./docker-plugin.ts";
import type { DockerAddresses, FabricPlan } from "./fabric-plan.ts";
import { DockerJournal, type DockerJournalLimits } from "./journal.ts";
import { KeptAddresses, type KeptAddressesOptions } from "./kept-addresses.ts";
import { endpointRef, NetworkDriver } from "./network-driver.ts";
import { PluginServer } from "./plugin-server.ts";
import { PoolDriver } from "./pool-driver.ts";
import type { DockerEndpoint } from "./records.ts";

/** The driver's name in Docker: the name of the socket or spec file. */
export const driverName = "heddle";

export interface DockerDriverOptions extends Pick<DockerPluginOptions, "afterFailover" | "onAnswer"> {
  /** The agent's own store, with the journal under `docker/`. */
  readonly store: Store;
  readonly plan: FabricPlan;
  readonly addresses: DockerAddresses;
  readonly endpoints: EndpointService;
  /** Absent: the collector does not look for objects unknown to the engine. */
  readonly engine?: DockerEngine;
  /** Absent: each start of a container gets a new address. */
  readonly containers?: Pick<KeptAddressesOptions, "engine" | "log">;
  /** Returns the options that the engine gives to each new network of its own bridge driver. */
  readonly bridgeDefaults?: () => BridgeOptions;
  readonly clock: Clock;
  readonly hasLink: (name: string) => Promise<boolean>;
  /** Resolves when the packet filter contains the current result of `published`. */
  readonly onPublished: () => Promise<void>;
  readonly onCollected?: (report: CollectReport) => void;
  readonly limits?: Partial<DockerPluginLimits & CollectorLimits & DockerJournalLimits>;
}

export class DockerDriver {
  readonly journal: DockerJournal;
  readonly plugin: DockerPlugin;
  readonly collector: Collector;
  readonly #kept: KeptAddresses | undefined;
  readonly #networks: NetworkDriver;
  readonly #servers = new Map<string, PluginServer>();

  /** Reads the journal. @throws DOCKER_JOURNAL_INVALID */
  static async open(options: DockerDriverOptions): Promise<DockerDriver> {
    return new DockerDriver(options, await DockerJournal.open(options.store, options.limits));
  }

  private constructor(options: DockerDriverOptions, journal: DockerJournal) {
    const { plan, endpoints, clock, engine, hasLink, onPublished, onAnswer, onCollected, limits } = options;
    const parts = { journal, plan, addresses: options.addresses, clock };
    const isDead = async (endpoint: DockerEndpoint) => {
      if (endpoint.sandbox === undefined) return endpoint.isForsaken === true;
      const { containerId, ifname } = endpointRef(endpoint.id);
      return !(await hasLink(hostInterfaceName(containerId, ifname)));
    };
    const { bridgeDefaults = () => ({}) } = options;
    const networks = new NetworkDriver({
      ...parts,
      endpoints,
      isDead,
      bridgeDefaults,
      onPublished,
    });
    const kept = options.containers && new KeptAddresses({ ...parts, ...options.containers });
    if (kept) options.addresses.keep(() => new Set(journal.kept.list().map(({ id }) => id)));
    kept?.noteEngine("agent's start");
    this.#kept = kept;
    const addresses = new AddressDriver({
      ...parts,
      ...(kept && { kept }),
      forget: ({ id }) => networks.forget(id),
      random: randomBytes,
      buryIfDead: async (endpoint) => {
        const dead = await isDead(endpoint);
        if (dead) await networks.forget(endpoint.id);
        return dead;
      },
    });
    this.journal = journal;
    this.#networks = networks;
    this.plugin = new DockerPlugin({
      networks,
      pools: new PoolDriver({ ...parts, random: randomBytes }),
      addresses,
      ...(kept && { kept }),
      clock,
      ...(limits && { limits }),
      ...(onAnswer && { onAnswer }),
      ...(options.afterFailover && { afterFailover: options.afterFailover }),
    });
    this.collector = new Collector({
      ...parts,
      networks,
      addresses,
      ...(kept && { kept }),
      leases: options.addresses,
      ...(engine && { engine }),
      driver: driverName,
      isDead,
      onCollected: onCollected ?? (() => undefined),
      ...(limits && { limits }),
    });
  }

  /** Host ports published for containers, for the overlay. */
  published(): readonly PublishedPort[] {
    return this.#networks.published();
  }

  /** Call it when a container was created, renamed or removed, and without a change when such events may have been missed. */
  noteNames(change?: NameChange): void {
    this.#kept?.noteNames(change);
  }

  /** Frees the published ports of containers that ended without a call of the engine, as in a power cut. */
  freeDeadPorts(): Promise<void> {
    return this.#networks.freeDeadPorts();
  }

  /** Accepts calls of engines on a socket, in place of an earlier one at this path. @throws DOCKER_SOCKET_IN_USE */
  async listen(socketPath: string): Promise<void> {
    const answer = (method: string, body: Uint8Array) => this.plugin.answer(method, body);
    await this.#servers.get(socketPath)?.close();
    this.#servers.delete(socketPath);
    this.#servers.set(socketPath, await PluginServer.listen({ socketPath, answer }));
  }

  /** Accepts no further call and waits for running ones. @throws the first failure, after all have been tried */
  async close(): Promise<void> {
    const outcomes = await Promise.allSettled([
      this.#kept?.stop(),
      this.collector.stop(),
      ...this.#servers.values().map((server) => server.close()),
      this.plugin.idle(),
    ]);
    for (const outcome of outcomes) {
      if (outcome.status === "rejected")
        throw new FabricError("DOCKER_SOCKET_IN_USE", "close the Docker driver: a socket did not close", {
          cause: outcome.reason,
        });
    }
  }
}
