/** The agent's knowledge of other stores than that of its node lease, from the refusals of their servers. */
import type { FabricError } from "../../base/errors/index.ts";
import { hasReplaced, storeReplaced } from "../../store/index.ts";
import type { ServerWelcome } from "./client-contract.ts";

export class StoreRefusals {
  /** True if a server has refused the node lease because it comes from another store. */
  isLeaseForeign = false;
  #newestId = "";

  note({ code, details }: FabricError): void {
    if (!code.startsWith("IPAM_RECOVER")) return;
    // The latest refusal decides, because a recovery that begins later may still adopt the lease.
    this.isLeaseForeign = code === "IPAM_RECOVERY_STATE";
    if (typeof details["storeId"] === "string") this.#see(details["storeId"]);
  }

  /**
   * During a recovery the node still has the lease of the previous store, whose servers would welcome it.
   * @throws STORE_REPLACED
   */
  assertCurrent({ server, storeId }: Pick<ServerWelcome, "server" | "storeId">): void {
    if (hasReplaced(this.#newestId, storeId)) throw storeReplaced(`server ${server}`);
    this.#see(storeId);
  }

  #see(storeId: string): void {
    if (!hasReplaced(this.#newestId, storeId)) this.#newestId = storeId;
  }
}
