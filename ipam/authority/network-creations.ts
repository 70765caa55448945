/**
 * Creates networks in groups: requests that arrive during one transaction share the next. Every creation rewrites one
 * record, so of concurrent transactions all but one would be repeated. Nodes also get one change per group.
 */
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { encodeRecord, inParts, type Store } from "../../store/index.ts";
import { defineNetwork, type NetworkRecord, type NetworkSpec } from "../plan/network.ts";
import { createNetworks, networksMax } from "./network-plan.ts";

interface Waiting {
  readonly network: NetworkRecord;
  readonly resolve: (network: NetworkRecord) => void;
  readonly reject: (error: unknown) => void;
}

/** A group fits into a transaction of every store. */
const groupLimits = {
  writesMax: 30,
  bytesMax: 128 * 1024,
  sizeOf: ({ network }: Waiting) => encodeRecord(network).length,
};

export class NetworkCreations {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #waiting: Waiting[] = [];
  readonly #max: number;

  constructor(store: Store, clock: Clock, max = networksMax) {
    this.#max = max;
    this.#store = store;
    this.#clock = clock;
  }

  /** @throws IPAM_NETWORK_INVALID, IPAM_NETWORK_EXISTS, IPAM_LIMIT */
  async create(spec: NetworkSpec): Promise<NetworkRecord> {
    const network = defineNetwork(spec, this.#clock.wallMs());
    if (this.#waiting.length >= networksMax) {
      throw new FabricError(
        "IPAM_LIMIT",
        `create network "${network.name}": ${networksMax} networks are being created; try again later`,
        { details: { limit: "networksMax", value: networksMax } },
      );
    }
    return new Promise((resolve, reject) => {
      if (this.#waiting.push({ network, resolve, reject }) === 1) detach("create networks", this.#drain());
    });
  }

  async #drain(): Promise<void> {
    while (this.#waiting.length > 0) {
      const [group = []] = inParts(this.#waiting, groupLimits);
      try {
        const outcomes = await createNetworks(
          this.#store,
          group.map(({ network }) => network),
          this.#max,
        );
        for (const [at, outcome] of outcomes.entries()) {
          if (isFabricError(outcome)) group[at]?.reject(outcome);
          else group[at]?.resolve(outcome);
        }
      } catch (error) {
        for (const { reject } of group) reject(error);
      }
      this.#waiting.splice(0, group.length);
    }
  }
}
