/** The last observed state of the tables in which Docker filters forwarded packets: see nft/docker-filter.ts. */
import type { Family } from "../../base/addr/index.ts";
import type { Kernel, NftTopic } from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
import {
  closesBridges,
  filterCommands,
  filterFamilies,
  filterRemoval,
  filtersForwarding,
  filterTable,
  isDockers,
  type ListedFilter,
  relevantPart,
} from "../nft/docker-filter.ts";
import { type KernelFailure, problemOf } from "../problem.ts";

/** The table of Docker's nftables backend, which always closes the bridges. */
const bridgesTable = "docker-bridges";

export const dockerFilterTopics: readonly NftTopic[] = [
  ...filterFamilies.map((family): NftTopic => `nft ${family} ${filterTable}`),
  `nft ip ${bridgesTable}`,
];

/** @throws KERNEL_REFUSED */
export function listFilters(kernel: Kernel): Promise<ListedFilter[]> {
  return Promise.all(
    filterFamilies.map(async (family) => ({
      family,
      objects: (await kernel.nftTable(family, filterTable)) ?? [],
    })),
  );
}

export class DockerFilter {
  readonly #kernel: Kernel;
  #listed: readonly ListedFilter[] = [];
  /** The next pass must list the tables. */
  isStale = true;
  /** Docker forwards on this host. */
  isThere = false;
  /** Docker has closed its bridges to routed clients. It stays true, because its rules are missing after each flush. */
  closesBridges = false;
  /** The families for which iptables has the chain FORWARD. */
  filtered: readonly Family[] = [];

  constructor(kernel: Kernel) {
    this.#kernel = kernel;
  }

  async refresh(): Promise<KernelFailure[]> {
    this.isStale = false;
    this.#listed = [];
    try {
      this.#listed = (await listFilters(this.#kernel)).map(relevantPart);
      this.isThere = this.#listed.some(isDockers);
      this.filtered = this.#listed.filter(filtersForwarding).map(({ family }) => (family === "ip" ? 4 : 6));
      this.closesBridges ||=
        this.#listed.some(closesBridges) || (await this.#kernel.nftTable("ip", bridgesTable)) !== undefined;
      return [];
    } catch (error) {
      this.isStale = true;
      return [problemOf(`nft table ${filterTable}`, error)];
    }
  }

  /** Returns the commands that the tables need. Their rules get new handles, so the next pass lists them again. */
  commands(desired: NodeDesired, closesNetworks: boolean): unknown[] {
    const commands = this.#listed.flatMap((filter) => filterCommands(filter, desired, closesNetworks));
    if (commands.length > 0) this.isStale = true;
    return commands;
  }

  get removal(): unknown[] {
    return this.#listed.flatMap(filterRemoval);
  }

  /** @throws as `Kernel.nftApply` */
  async remove(): Promise<void> {
    if (this.removal.length > 0) await this.#kernel.nftApply(this.removal);
  }
}
