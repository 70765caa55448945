/** The last observed state of Docker's chain for other programs' rules: see nft/user-chain.ts. */
import type { Kernel, NftTopic } from "../../kernel/index.ts";
import {
  hasUserChain,
  userChainCommands,
  userChainFamilies,
  userChainRemoval,
  userChainTable,
} from "../nft/user-chain.ts";
import { type KernelFailure, problemOf } from "../problem.ts";

/** Notifications of changes to the tables that contain the chain. */
export const userChainTopics = userChainFamilies.map((family): NftTopic => `nft ${family} ${userChainTable}`);

export class UserChain {
  readonly #kernel: Kernel;
  /** Commands that add Heddle's rules. */
  missing: readonly unknown[] = [];
  /** Commands that remove them. */
  removal: readonly unknown[] = [];
  /** Docker forwards on this host. */
  isThere = false;

  constructor(kernel: Kernel) {
    this.#kernel = kernel;
  }

  async refresh(): Promise<KernelFailure[]> {
    this.settled();
    try {
      const listed = await Promise.all(
        userChainFamilies.map((family) => this.#kernel.nftTable(family, userChainTable)),
      );
      this.missing = userChainFamilies.flatMap((family, i) => userChainCommands(family, listed[i]));
      this.removal = userChainFamilies.flatMap((family, i) => userChainRemoval(family, listed[i]));
      this.isThere = listed.some((objects) => hasUserChain(objects));
      return [];
    } catch (error) {
      return [problemOf(`nft table ${userChainTable}`, error)];
    }
  }

  /**
   * Records that the kernel has received the commands, so that they are not repeated before the chain is
   * listed again.
   */
  settled(): void {
    this.missing = [];
    this.removal = [];
  }
}
