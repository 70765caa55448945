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
import type { AddressLease, NodeIpam } from "../../../ipam/index.ts";
import {
  containerName,
  containerNameCharsMax,
  type EndpointService,
  isNodeGateway,
} from "../../../plugins/index.ts";
import { composeLabels } from "../../../registry/index.ts";
import type { Store, Write } from "../../../store/index.ts";
import { isNodeAddress } from "../dataplane/node-address.ts";

const prefix = "docker-names/";

export interface ContainerNamesOptions {
  readonly journal: Store;
  readonly ipam: Pick<NodeIpam, "leaseAt" | "leases">;
  readonly endpoints: Pick<EndpointService, "get">;
  readonly onFailure: (error: unknown) => void;
}

export interface InspectedContainer {
  readonly id: string;
  readonly name: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly attachments: readonly { readonly addresses: readonly Ip[] }[];
}

interface DockerName {
  readonly id: string;
  readonly name: string;
  readonly project?: string | undefined;
  readonly allocatedAtMs: number;
}

export class ContainerNames {
  readonly #options: ContainerNamesOptions;
  readonly #ofDocker: Map<Ip, DockerName>;

  static async open(options: ContainerNamesOptions): Promise<ContainerNames> {
    const { items } = await options.journal.range(prefix);
    const stored = items.map(
      ({ key, value }) =>
        [key.slice(prefix.length) as Ip, JSON.parse(Buffer.from(value).toString()) as DockerName] as const,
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
    const known = this.#ofDocker.get(ip);
    if (known?.allocatedAtMs === lease.allocatedAtMs)
      return { id: known.id, name: known.name, runtime: "docker" };
    const request = this.#options.endpoints.get(lease.owner)?.request;
    return (
      request && { id: request.containerId, name: containerName(request), runtime: request.origin.plugin }
    );
  }

  /** Returns the Compose project of a Docker container. */
  projectAt(ip: Ip): string | undefined {
    const known = this.#ofDocker.get(ip);
    return known?.allocatedAtMs === this.#options.ipam.leaseAt(ip)?.allocatedAtMs
      ? known?.project
      : undefined;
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
  learn({ id, name, labels, attachments }: InspectedContainer): void {
    const { ipam, journal, onFailure } = this.#options;
    const writes: Write[] = [];
    const project = labels?.[composeLabels.project]?.slice(0, containerNameCharsMax);
    for (const ip of attachments.flatMap(({ addresses }) => addresses)) {
      const lease = ipam.leaseAt(ip);
      if (!lease) continue;
      const entry = {
        id,
        name: name.slice(0, containerNameCharsMax),
        project,
        allocatedAtMs: lease.allocatedAtMs,
      };
      const text = JSON.stringify(entry);
      if (text === JSON.stringify(this.#ofDocker.get(ip))) continue;
      this.#ofDocker.set(ip, entry);
      writes.push({ op: "put", key: prefix + ip, value: Buffer.from(text) });
    }
    if (writes.length === 0) return;
    const released = this.#ofDocker.keys().filter((ip) => !ipam.leaseAt(ip));
    // Twice as many as were added, so that the rest shrinks and a transaction stays small.
    for (const ip of [...released.take(2 * writes.length)]) {
      this.#ofDocker.delete(ip);
      writes.push({ op: "delete", key: prefix + ip });
    }
    journal.txn({ success: writes }).catch(onFailure);
  }
}
