/** The last observed state of the tables in which Docker filters forwarded packets: see nft/docker-filter.ts. */
import type { Kernel, NftTopic } from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
import {
  filterCommands,
  filterFamilies,
  filterRemoval,
  filterTable,
  isDockers,
  type ListedFilter,
  relevantPart,
} from "../nft/docker-filter.ts";
import { type KernelFailure, problemOf } from "../problem.ts";

export const dockerFilterTopics = filterFamilies.map((family): NftTopic => `nft ${family} ${filterTable}`);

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

  constructor(kernel: Kernel) {
    this.#kernel = kernel;
  }

  async refresh(): Promise<KernelFailure[]> {
    this.isStale = false;
    this.#listed = [];
    try {
      this.#listed = (await listFilters(this.#kernel)).map(relevantPart);
      this.isThere = this.#listed.some(isDockers);
      return [];
    } catch (error) {
      this.isStale = true;
      return [problemOf(`nft table ${filterTable}`, error)];
    }
  }

  /** Returns the commands that the tables need. Their rules get new handles, so the next pass lists them again. */
  commands(desired: NodeDesired): unknown[] {
    const commands = this.#listed.flatMap((filter) => filterCommands(filter, desired));
    if (commands.length > 0) this.isStale = true;
    return commands;
  }

  get removal(): unknown[] {
    return this.#listed.flatMap(filterRemoval);
  }
}
