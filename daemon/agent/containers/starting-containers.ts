/**
 * The list of the Docker containers that have an address but no names yet, per network.
 * Docker tells the names only after the start. A node that
 * misses a name while the list has entries waits for those containers, instead of denying the name.
 *
 * Each node publishes one internal record per such address, from the attachment until just after the names, so that the
 * names reach other nodes first. Cost: two writes per start, and no timer while no container starts.
 */
import type { Clock, Timer } from "../../../base/clock/index.ts";
import type { Endpoint } from "../../../plugins/index.ts";
import {
  containerServiceName,
  internalRecord,
  isInternal,
  primaryNameTag,
  type ServiceRecord,
} from "../../../registry/index.ts";
import { startMaxMs } from "./container-names.ts";

/** The name under which the catalog lists them. No container can have it. */
export const startingName = "*starting";

const reviewMs = 50;

export interface StartingContainersOptions {
  readonly node: string;
  readonly clock: Clock;
  readonly endpoints: () => readonly Endpoint[];
  /** Returns the node's registrations, to which the registrar adds a container's own name after all its others. */
  readonly registered: () => readonly ServiceRecord[];
  readonly onChange: () => void;
}

export class StartingContainers {
  readonly #options: StartingContainersOptions;
  #listed = new Map<Endpoint, readonly ServiceRecord[]>();
  /** They leave the list at the next review. */
  readonly #named = new WeakSet<Endpoint>();
  #timer: Timer | undefined;

  constructor(options: StartingContainersOptions) {
    this.#options = options;
  }

  records(): readonly ServiceRecord[] {
    return [...this.#listed.values()].flat();
  }

  /** Must be called after each change of the endpoints. */
  review(): void {
    const { clock, endpoints, registered, onChange } = this.#options;
    this.#timer?.cancel();
    const before = this.#listed;
    this.#listed = new Map();
    let named: ReadonlySet<string> | undefined;
    for (const endpoint of endpoints()) {
      if (endpoint.phase !== "attached" || endpoint.request.origin.plugin !== "docker") continue;
      if (this.#named.has(endpoint) || Math.abs(clock.wallMs() - endpoint.createdAtMs) >= startMaxMs)
        continue;
      named ??= new Set(registered().flatMap((each) => (isOwnName(each) ? each.address : [])));
      if (endpoint.addresses.every(({ ip }) => named?.has(ip))) this.#named.add(endpoint);
      const records = endpoint.addresses.map(({ ip }) => this.#record(ip, endpoint.request.network));
      this.#listed.set(endpoint, before.get(endpoint) ?? records);
    }
    if (this.#listed.size > 0) this.#timer = clock.setTimer(reviewMs, () => this.review());
    if (before.size !== this.#listed.size || before.keys().some((each) => !this.#listed.has(each)))
      onChange();
  }

  close(): void {
    this.#timer?.cancel();
  }

  #record(address: string, network: string): ServiceRecord {
    const id = `container:000000000000:${address}:${startingName}`;
    return internalRecord(this.#options.node, id, containerServiceName(startingName, network), { address });
  }
}

function isOwnName(record: ServiceRecord): boolean {
  return isInternal(record) && record.tags.includes(primaryNameTag);
}
