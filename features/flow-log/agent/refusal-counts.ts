/**
 * The exact number of refused packets per policy and rule. The kernel counts them by mark (overlay/nft/refusals.ts). This
 * class adds up the increases, so the totals survive a table that is replaced.
 */
import type { RefusalCount } from "../../../api/index.ts";
import type { NftCounts, Traffic } from "../../../kernel/index.ts";
import { type DeclaredTable, refusalCountsSet } from "../../../overlay/index.ts";
import { unsampledAuditMark } from "../../policy/kernel/audit-recording.ts";
import type { Refusal } from "./flow-table.ts";

export interface Counts {
  readonly refusals: readonly RefusalCount[];
  /** Packets that policies in audit mode would have refused. */
  readonly audits: readonly RefusalCount[];
}

export class RefusalCounts {
  readonly #traffic: Pick<Traffic, "nftCounts">;
  readonly #tables: readonly DeclaredTable[];
  readonly #refusalOf: (mark: number) => Refusal | undefined;
  readonly #createdAtOf: (policy: string) => number | undefined;
  /** By table: the kernel's counts that the totals contain. */
  readonly #counted = new Map<string, NftCounts>();
  readonly #totals = { refusals: new Map<string, RefusalCount>(), audits: new Map<string, RefusalCount>() };

  /** @param createdAtOf returns when the network of a policy was created. A later network of that name begins at zero. */
  constructor(
    traffic: Pick<Traffic, "nftCounts">,
    tables: readonly DeclaredTable[],
    refusalOf: (mark: number) => Refusal | undefined,
    createdAtOf: (policy: string) => number | undefined,
  ) {
    this.#createdAtOf = createdAtOf;
    this.#traffic = traffic;
    this.#tables = tables.filter(({ refuses }) => refuses);
    this.#refusalOf = refusalOf;
  }

  /** Returns true if an audited flow has got no sample since the last reading. @throws KERNEL_REFUSED */
  read(): boolean {
    let hasLoss = false;
    for (const { family, name } of this.#tables) {
      const table = `${family} ${name}`;
      const current = this.#traffic.nftCounts(family, name, refusalCountsSet);
      if (!current) continue;
      const previous = this.#counted.get(table);
      const counted = new Map(previous?.tableHandle === current.tableHandle ? previous.packets : []);
      for (const mark of counted.keys()) if (!current.packets.has(mark)) counted.delete(mark);
      for (const [mark, packets] of current.packets) {
        // The count of a policy that is not applied yet waits for a later reading.
        const refusal = this.#refusalOf(mark);
        if (!refusal && mark !== unsampledAuditMark) continue;
        const before = counted.get(mark) ?? 0;
        const increase = packets < before ? packets : packets - before;
        if (refusal) this.add(refusal, increase);
        else hasLoss ||= increase > 0;
        counted.set(mark, packets);
      }
      this.#counted.set(table, { tableHandle: current.tableHandle, packets: counted });
    }
    return hasLoss;
  }

  add({ rule, policies, isAudit }: Omit<Refusal, "reason">, packets: number): void {
    for (const policy of policies ?? [undefined]) {
      const key = this.#keyOf(policy, rule);
      const totals = this.#totals[isAudit ? "audits" : "refusals"];
      const total = packets + (totals.get(key)?.packets ?? 0);
      totals.set(key, { ...(policy !== undefined && { policy }), rule, packets: total });
    }
  }

  /** Returns the totals, after dropping those of deleted policies. */
  totals(policies: ReadonlySet<string>): Counts {
    const { refusals, audits } = this.#totals;
    for (const totals of [refusals, audits])
      for (const [key, { policy, rule }] of totals)
        if (policy !== undefined && (!policies.has(policy) || key !== this.#keyOf(policy, rule)))
          totals.delete(key);
    return { refusals: [...refusals.values()], audits: [...audits.values()] };
  }

  #keyOf(policy: string | undefined, rule: string): string {
    return `${policy} ${rule} ${policy && this.#createdAtOf(policy)}`;
  }
}
