/**
 * Finds the container that has an address of this node.
 *
 * CNI and podman name the container in their request, which the endpoint journal keeps. Docker names it neither to its
 * IPAM driver nor to its network driver, so the name is known only when the registrar has inspected the started
 * container. It is stored with the time of the address lease, and is valid only for that lease. So it survives a
 * restart while the engine is away, and never names the next holder of the address.
 *
 * Cost: two map look-ups per address.
 */
import type { Container, NamedLease } from "../../../api/index.ts";
import type { Ip } from "../../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import type { DockerClient } from "../../../dns/index.ts";
import type { AddressLease, NodeIpam } from "../../../ipam/index.ts";
import {
  containerName,
  containerNameCharsMax,
  type EndpointService,
  hasOwnName,
  isDockerOwner,
  isNodeGateway,
} from "../../../plugins/index.ts";
import { projectOf } from "../../../registry/index.ts";
import { parseRecord, type Store, type Write } from "../../../store/index.ts";
import type { AddressUse } from "../../process/address-messages.ts";
import { isNodeAddress } from "../dataplane/node-address.ts";

const prefix = "docker-names/";
/** Maximum wait of a query for the inspection of its container. */
const inspectionWaitMs = 1000;
/** A container whose address is older has been inspected, or the engine does not answer. */
export const startMaxMs = 15_000;

export interface ContainerNamesOptions {
  readonly journal: Store;
  readonly ipam: Pick<NodeIpam, "leaseAt" | "leases">;
  readonly endpoints: Pick<EndpointService, "get">;
  readonly clock: Clock;
  /** False if no container is ever inspected. */
  readonly followsEngine: boolean;
  readonly isInternal: (network: string) => boolean;
  readonly onFailure: (error: unknown) => void;
}

export interface InspectedContainer {
  readonly id: string;
  readonly name: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly pid?: number;
  readonly hasGateway?: true;
  readonly resolvConfPath?: string;
  readonly attachments: readonly {
    readonly network: string;
    /** Name of the network in the engine. */
    readonly dockerNetwork?: string;
    readonly addresses: readonly Ip[];
    /** The names by which only this container knows others, as with `--link`. */
    readonly links?: readonly { readonly alias: string; readonly name: string }[];
  }[];
}

interface DockerName extends DockerClient {
  readonly id: string;
  readonly name: string;
  /** In the engine's pid namespace. */
  readonly pid?: number | undefined;
  /** One of its networks, which may be a bridge of Docker, leads to the outside. */
  readonly hasGateway?: true | undefined;
  readonly resolvConfPath?: string | undefined;
  readonly allocatedAtMs: number;
}

export class ContainerNames {
  readonly #options: ContainerNamesOptions;
  readonly #ofDocker: Map<Ip, DockerName>;
  /** The last public name that Heddle has answered with containers, per client. */
  readonly #hidden = new WeakMap<DockerName, string>();
  readonly #learned = new Listeners();

  static async open(options: ContainerNamesOptions): Promise<ContainerNames> {
    const { items } = await options.journal.range(prefix);
    const stored = items.map(
      (item) => [item.key.slice(prefix.length) as Ip, parseRecord<DockerName>(item)] as const,
    );
    return new ContainerNames(options, new Map(stored));
  }

  private constructor(options: ContainerNamesOptions, ofDocker: Map<Ip, DockerName>) {
    this.#options = options;
    this.#ofDocker = ofDocker;
  }

  /** Undefined for a free address, one of the node itself, and that of a Docker container that has not started yet. */
  at(ip: Ip): Container | undefined {
    const lease = this.#options.ipam.leaseAt(ip);
    if (!lease || isNodeGateway(lease.owner)) return undefined;
    const known = this.inspectedAt(ip);
    if (known) return { id: known.id, name: known.name, runtime: "docker" };
    const request = this.#options.endpoints.get(lease.owner)?.request;
    return (
      request && { id: request.containerId, name: containerName(request), runtime: request.origin.plugin }
    );
  }

  /** Returns what the inspection of a Docker container has shown. */
  inspectedAt(ip: Ip): DockerName | undefined {
    const known = this.#ofDocker.get(ip);
    return known?.allocatedAtMs === this.#options.ipam.leaseAt(ip)?.allocatedAtMs ? known : undefined;
  }

  /** Like `inspectedAt`, but waits briefly for a container that has just started, whose first queries precede the inspection. */
  async whenInspected(ip: Ip): Promise<DockerName | undefined> {
    const { clock } = this.#options;
    if (this.#isStarting(ip) && !this.inspectedAt(ip)) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const stop = this.#learned.add(() => this.inspectedAt(ip) && resolve());
      await waitAtMost(clock, inspectionWaitMs, promise).finally(stop);
    }
    return this.inspectedAt(ip);
  }

  /** Until its inspection, a container counts as one with the host's search domains, which is Docker's default. */
  async searchDomainsAt(ip: Ip): Promise<readonly string[]> {
    const path = this.inspectedAt(ip)?.resolvConfPath ?? (this.#isStarting(ip) && "/etc/resolv.conf");
    return path ? (await import("./search-domains.ts")).searchDomainsIn(path) : [];
  }

  noteHidden(ip: Ip, name: string): void {
    const known = this.inspectedAt(ip);
    if (known) this.#hidden.set(known, name);
  }

  hiddenAt(ip: Ip): string | undefined {
    const known = this.inspectedAt(ip);
    return known && this.#hidden.get(known);
  }

  /** Tells whether a container has the address, and whether the catalog has its name or is about to get it. */
  useOf(ip: Ip): AddressUse {
    const { ipam, endpoints } = this.#options;
    const lease = ipam.leaseAt(ip);
    if (!lease || this.named(lease).holder !== "container") return "free";
    if (this.inspectedAt(ip) || this.#isStarting(ip)) return "named";
    const request = endpoints.get(lease.owner)?.request;
    return request && hasOwnName(request) ? "named" : "nameless";
  }

  #isStarting(ip: Ip): boolean {
    const { ipam, clock, followsEngine } = this.#options;
    const lease = followsEngine ? ipam.leaseAt(ip) : undefined;
    return (
      lease !== undefined && isDockerOwner(lease.owner) && clock.wallMs() - lease.allocatedAtMs < startMaxMs
    );
  }

  /** Returns all leases of this node with their holders. */
  leases(): readonly NamedLease[] {
    return this.#options.ipam.leases().map((lease) => this.named(lease));
  }

  named(lease: AddressLease): NamedLease {
    const container = this.at(lease.ip);
    const holder = isNodeAddress(lease) ? "node" : isNodeGateway(lease.owner) ? "gateway" : "container";
    return { ...lease, holder, ...(container && { container }) };
  }

  /** Records the name of a Docker container, also after a rename, and drops the names of released addresses. */
  learn({ id, name, pid, labels, hasGateway, resolvConfPath, attachments }: InspectedContainer): void {
    const { ipam, journal, isInternal, onFailure } = this.#options;
    const writes: Write[] = [];
    const project = projectOf(labels)?.slice(0, containerNameCharsMax);
    const networks = inSearchOrder(attachments, isInternal);
    const links = attachments.flatMap((each) => each.links ?? []);
    for (const ip of attachments.flatMap(({ addresses }) => addresses)) {
      const lease = ipam.leaseAt(ip);
      if (!lease) continue;
      const entry = {
        id,
        name: name.slice(0, containerNameCharsMax),
        pid,
        project,
        networks,
        links,
        hasGateway,
        resolvConfPath,
        allocatedAtMs: lease.allocatedAtMs,
      };
      const text = JSON.stringify(entry);
      if (text === JSON.stringify(this.#ofDocker.get(ip))) continue;
      this.#ofDocker.set(ip, entry);
      writes.push({ op: "put", key: prefix + ip, value: Buffer.from(text) });
    }
    if (writes.length === 0) return;
    this.#learned.notify();
    const released = this.#ofDocker.keys().filter((ip) => !ipam.leaseAt(ip));
    // Twice as many as were added, so that the rest shrinks and a transaction stays small.
    for (const ip of [...released.take(2 * writes.length)]) {
      this.#ofDocker.delete(ip);
      writes.push({ op: "delete", key: prefix + ip });
    }
    journal.txn({ success: writes }).catch(onFailure);
  }
}

/** Docker puts internal networks last and those with IPv6 first, and otherwise orders them by name (libnetwork, Endpoint.Less). */
function inSearchOrder(
  attachments: InspectedContainer["attachments"],
  isInternal: (network: string) => boolean,
) {
  const rank = ({ network, addresses }: (typeof attachments)[number]) =>
    isInternal(network) ? 0 : -addresses.length;
  return attachments
    .toSorted(
      (a, b) =>
        rank(a) - rank(b) || ((a.dockerNetwork ?? a.network) < (b.dockerNetwork ?? b.network) ? -1 : 1),
    )
    .map(({ network, dockerNetwork = network }) => ({ name: network, dockerName: dockerNetwork }));
}
