/**
 * One nftables table `heddle` in the passes of the reconciler, which decide when its keeper lists and changes it. A listing starts
 * a process, and leaves 12 MB of garbage with 200 networks. So that happens only after another program changed the table, or in
 * a thorough pass if nftables has changed at all since the last listing.
 */
import { isDeepStrictEqual } from "node:util";
import type { Kernel } from "../../kernel/index.ts";
import type { NftObject } from "../nft/syntax.ts";
import { type KernelFailure, problemOf } from "../problem.ts";
import { type Part, type Table, TableKeeper, type TableName } from "../tables/index.ts";
import { jsonNotation, tablesOf } from "../tables/json-notation.ts";

/** Sets of a table whose elements change often, and the data from which they are built. */
interface ChangingSets {
  readonly source: unknown;
  readonly build: () => readonly NftObject[];
}

export class OwnTable {
  readonly #kernel: Kernel;
  readonly #name: TableName;
  readonly #keeper: TableKeeper;
  /** The next pass must list the table. */
  isStale = true;
  /** The table before its last change. */
  #replaced: Table | undefined;
  /** How this version of nft lists a table, where that differs from the form that Heddle writes. */
  #spelling: { readonly listed: Table; readonly written: Table } | undefined;
  /** The last design, and the data from which it was built. */
  #designed:
    | { readonly tables: readonly Table[]; readonly source: object; readonly ofSets: unknown }
    | undefined;
  /** The last result of `commands`, for which a pass asks several times. */
  #planned:
    | { readonly current: object; readonly desired: object; readonly commands: readonly unknown[] }
    | undefined;
  /** The count of other programs' transactions before the last listing; undefined after an own change. */
  #listedAt: number | undefined;

  constructor(kernel: Kernel, name: TableName) {
    this.#kernel = kernel;
    this.#name = name;
    const read = (table: TableName, listing: readonly unknown[]) => {
      const found = jsonNotation.read(table, listing);
      const { listed, written = found } = this.#spelling ?? {};
      return isDeepStrictEqual(found.parts, listed?.parts) ? { ...found, parts: written.parts } : found;
    };
    this.#keeper = new TableKeeper({ kernel, tables: [name], notation: { ...jsonNotation, read } });
  }

  get exists(): boolean {
    return this.#keeper.current?.length === 1;
  }

  get recordingProblem(): KernelFailure | undefined {
    return this.#keeper.recordingProblem;
  }

  refresh(): Promise<KernelFailure[]> {
    this.isStale = false;
    this.#listedAt = this.#foreignChanges();
    return this.#failuresOf(this.#keeper.refresh());
  }

  /** True if another listing would return the same as the last one, even if a notification was lost. */
  isAsListed(): boolean {
    return !this.isStale && this.#listedAt !== undefined && this.#listedAt === this.#foreignChanges();
  }

  /**
   * Returns the table with the objects of `build`. With hundreds of networks, building them is most of the work of a pass. So
   * that is left out while the kernel has the table of an equal `source`. Only the sets of `changing` are built again then.
   */
  design(source: object, build: () => readonly NftObject[], changing?: ChangingSets): readonly Table[] {
    const last = this.#designed;
    const isKept = last && isDeepStrictEqual(last.source, source) && this.commands(last.tables).length === 0;
    let tables = isKept ? last.tables : tablesOf(this.#name, build());
    if (isKept && changing && !isDeepStrictEqual(last.ofSets, changing.source)) {
      const sets = tablesOf(this.#name, changing.build())[0]?.parts ?? [];
      const renewed = (part: Part) => sets.find(({ kind, name }) => kind === part.kind && name === part.name);
      tables = tables.map((table) => ({ ...table, parts: table.parts.map((part) => renewed(part) ?? part) }));
    }
    this.#designed = { source, ofSets: changing?.source, tables };
    return tables;
  }

  /** Returns the commands of `load`; none while the kernel's table is unknown. */
  commands(desired: readonly Table[]): readonly unknown[] {
    const { current } = this.#keeper;
    if (!current) return [];
    if (this.#planned?.current !== current || this.#planned.desired !== desired)
      this.#planned = { current, desired, commands: this.#keeper.plan(desired) };
    return this.#planned.commands;
  }

  /** After a refusal, it does nothing until the table is listed again. For `beside`, see `TableKeeper.apply`. */
  async load(desired: readonly Table[], beside: readonly unknown[] = []): Promise<KernelFailure[]> {
    const before = this.#keeper.current;
    if (!before) return [];
    const isChange = this.commands(desired).length > 0;
    if (isChange) this.#listedAt = undefined;
    const failures = await this.#failuresOf(this.#keeper.apply(desired, beside));
    if (isChange && failures.length === 0) await this.#learnSpelling(before[0], desired[0]);
    return failures;
  }

  /**
   * Learns how this nft lists the table. If the table reads the same after a change as before, it was
   * correct before, and nft only lists it differently. Runs only when a table reads the same for the second
   * time, so that a single repair needs no further listing.
   */
  async #learnSpelling(before: Table | undefined, written: Table | undefined): Promise<void> {
    const isRepeated = isDeepStrictEqual(before?.parts, this.#replaced?.parts);
    this.#replaced = before;
    if (!before?.parts.length || !written || !isRepeated) return;
    await this.refresh();
    if (!isDeepStrictEqual(this.#keeper.current?.[0]?.parts, before.parts)) return;
    this.#spelling = { listed: before, written };
    await this.refresh();
  }

  #foreignChanges(): number | undefined {
    try {
      return this.#kernel.countForeignNftChanges?.();
    } catch {
      // The listing then decides, and reports its own failure.
      return undefined;
    }
  }

  async #failuresOf(work: Promise<unknown>): Promise<KernelFailure[]> {
    try {
      await work;
      return [];
    } catch (error) {
      this.isStale = true;
      return [problemOf(`nft table ${this.#name.name}`, error)];
    }
  }
}
