/**
 * Keeps nftables tables in their desired state. It is the only code that creates, changes, repairs and removes Heddle's tables.
 *
 * It sends the difference to the tables that the kernel last accepted (plan.ts). If those are unknown, it lists them and takes
 * them over in place: at the start, after a failure, and after another program has changed them. It deletes and creates a
 * table only if the kernel refuses that too.
 *
 * One change runs at a time. The tables outlive the process.
 */
import { type Clock, pause } from "../../base/clock/index.ts";
import { forEachEvent } from "../../base/defects/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { Kernel, TimedElement } from "../../kernel/index.ts";
import { type KernelFailure, problemOf } from "../problem.ts";
import { type TableName, tablePath, tableTopic } from "./names.ts";
import {
  type FoundTable,
  planChange,
  planRecording,
  planReplacement,
  planTrial,
  type Transaction,
} from "./plan.ts";
import type { Table } from "./table.ts";
import { type Notation, textNotation } from "./text-notation.ts";

export type TableKernel = Pick<Kernel, "nftApply" | "nftRenewElements" | "nftTable" | "events">;

export interface TableKeeperOptions {
  readonly kernel: TableKernel;
  /** The tables that change together. Those that a change leaves out are removed. */
  readonly tables: readonly TableName[];
  /** Default: the language of nft(8). */
  readonly notation?: Notation;
  /** Many small changes will follow, so an nft process stays for them. */
  readonly isFrequent?: boolean;
}

/** The objects of each table that exists, as libnftables-json(5) lists them, by `FAMILY NAME`. */
export type Listings = ReadonlyMap<string, readonly unknown[]>;

/** Returns the desired tables. It gets the kernel's if they are about to be taken over, and may be called a second time. */
export type Design = (found: Listings | undefined) => readonly Table[] | Promise<readonly Table[]>;

/** Keeps a program that undoes each repair from causing a busy loop. */
const repairPauseMs = 200;

export class TableKeeper {
  readonly #options: TableKeeperOptions;
  readonly #notation: Notation;
  readonly #closed = new AbortController();
  #current: readonly FoundTable[] = [];
  /** `stale`: the kernel's tables may differ from `#current`. `listed`: no change has followed the last listing. */
  #state: "stale" | "listed" | "written" = "stale";
  #desired: Design | undefined;
  #queue: Promise<unknown> = Promise.resolve();
  /** Why refused packets are not recorded. They are refused anyway. */
  recordingProblem: KernelFailure | undefined;

  constructor(options: TableKeeperOptions) {
    this.#options = options;
    this.#notation = options.notation ?? textNotation;
  }

  /** The kernel's tables; undefined while they are unknown. */
  get current(): readonly FoundTable[] | undefined {
    return this.#state === "stale" ? undefined : this.#current;
  }

  /**
   * Resolves when the kernel has the desired tables. It starts no process if they are known to be there.
   * @param beside commands in JSON for other programs' tables, which take effect at the same moment
   * @throws KERNEL_NFT_REFUSED, KERNEL_NFT_MISSING, KERNEL_NFT_TIMEOUT
   */
  apply(desired: readonly Table[] | Design, beside: readonly unknown[] = []): Promise<void> {
    const design = typeof desired === "function" ? desired : () => desired;
    this.#desired = design;
    const done = this.#queue.then(() => {
      const wasWritten = this.#state === "written";
      return this.#change(design, beside).catch((error: unknown) => {
        // The notification of another program's change may still be on its way.
        if (wasWritten && isRefusal(error)) return this.#change(design, beside);
        throw error;
      });
    });
    this.#queue = done.catch(() => undefined);
    return done;
  }

  /** Returns the commands of `apply` for the known tables, apart from those of their recording. */
  plan(desired: readonly Table[]): readonly unknown[] {
    return planChange(this.#current, desired)?.flat() ?? planReplacement(this.#current, desired);
  }

  /**
   * Resolves if the kernel would accept the regular chains and the sets of a table. They are loaded into another table, which the
   * same transaction deletes. It waits for no change. @throws as `apply`
   */
  async tryOut({ family, name, parts }: Table): Promise<void> {
    await this.#run(planTrial({ family, name: `${name}_trial`, parts }), [], false);
  }

  /** Adds or renews elements with timeouts. It starts no process, and waits for no change. @throws KERNEL_REFUSED */
  async renew({ family, name }: TableName, set: string, elements: readonly TimedElement[]): Promise<void> {
    await this.#options.kernel
      .nftRenewElements?.({ family, table: name, set }, elements)
      .catch((error: unknown) => {
        this.invalidate();
        throw error;
      });
  }

  /** Makes the next change list the tables. */
  invalidate(): void {
    this.#state = "stale";
  }

  /** Lists the tables now, while no change runs. An absent table costs no process. @throws as `apply` */
  refresh(): Promise<Listings> {
    return this.#list((error) => {
      this.invalidate();
      throw error;
    });
  }

  /**
   * Starts to repair the changes of other programs, by default with the last desired tables. If that fails, the next `apply`
   * tries again, and reports the cause.
   */
  follow(clock: Clock, repair?: () => unknown, pauseMs = repairPauseMs): void {
    const { kernel, tables } = this.#options;
    const { signal } = this.#closed;
    const restore = () => this.#desired && this.apply(this.#desired).catch(() => undefined);
    forEachEvent("repair an nftables table", kernel.events(tables.map(tableTopic), signal), async () => {
      this.invalidate();
      if (!signal.aborted) await (repair ?? restore)();
      await pause(clock, pauseMs, signal);
    });
  }

  /** Ends the repairs, and resolves after the current change. The tables stay. */
  async close(): Promise<void> {
    this.#closed.abort();
    await this.#queue;
  }

  async #list(onFailure?: (error: unknown) => void): Promise<Listings> {
    const { kernel, tables } = this.#options;
    const listings = new Map<string, readonly unknown[]>();
    const found: FoundTable[] = [];
    this.#state = "listed";
    for (const table of tables)
      try {
        const listing = await kernel.nftTable(table.family, table.name);
        if (!listing) continue;
        found.push(this.#notation.read(table, listing));
        listings.set(tablePath(table), listing);
      } catch (error) {
        onFailure?.(error);
        found.push({ ...table, parts: [], known: "nothing" });
      }
    this.#current = found;
    return listings;
  }

  async #change(design: Design, beside: readonly unknown[]): Promise<void> {
    const isListed = this.#state !== "written";
    try {
      const found = this.#state === "stale" ? await this.#list() : undefined;
      // A notification from here on makes the result stale.
      if (this.#state === "listed") this.#state = "written";
      const before = this.#current;
      const desired = await design(found);
      const isFrequent = !!this.#options.isFrequent && !isListed && before.length > 0 && desired.length > 0;
      const isInPlace = await this.#write(desired, beside, isListed, isFrequent);
      this.#current = desired;
      await this.#record(isInPlace ? before : [], isFrequent);
    } catch (error) {
      this.invalidate();
      throw error;
    }
  }

  /** Returns false if it had to replace the tables. */
  async #write(
    desired: readonly Table[],
    beside: readonly unknown[],
    isListed: boolean,
    isFrequent: boolean,
  ): Promise<boolean> {
    const steps = planChange(this.#current, desired);
    try {
      for (const [i, step] of steps?.entries() ?? [])
        await this.#run(step, i === 1 ? beside : [], isFrequent);
      if (steps) return true;
    } catch (error) {
      // An object of another program may be in the way. Any other cause fails again, and is reported then.
      const mayHelp = isListed && this.#current.length > 0 && steps?.some((step) => step.length > 0);
      if (!mayHelp || !isRefusal(error)) throw error;
    }
    await this.#run(planReplacement([...this.#current, ...desired], desired), beside, false);
    return false;
  }

  async #run(step: Transaction, beside: readonly unknown[], isFrequent: boolean): Promise<void> {
    if (step.length + beside.length === 0) return;
    const commands = this.#notation.write(step);
    await this.#options.kernel.nftApply(typeof commands === "string" ? commands : [...commands, ...beside], {
      isFrequent,
    });
  }

  /** A recording that the kernel has refused is tried again only after the next listing. */
  async #record(before: readonly Table[], isFrequent: boolean): Promise<void> {
    if (!before.some(({ recording }) => recording)) this.recordingProblem = undefined;
    for (const table of this.#current) {
      const step = planRecording(
        table,
        before.find((each) => tablePath(each) === tablePath(table))?.recording,
      );
      if (step.length === 0) continue;
      await this.#options.kernel
        .nftApply(textNotation.write(step), { isFrequent })
        .catch((error: unknown) => {
          this.recordingProblem ??= problemOf(`nft chain ${tablePath(table)} record`, error);
        });
    }
  }
}

function isRefusal(error: unknown): boolean {
  return isFabricError(error, "KERNEL_NFT_REFUSED") || isFabricError(error, "KERNEL_REFUSED");
}

/** False also if nft cannot list the table. An absent table costs no process. */
export function hasTable(kernel: Pick<Kernel, "nftTable">, { family, name }: TableName): Promise<boolean> {
  return kernel.nftTable(family, name).then(Boolean, () => false);
}

/**
 * Deletes those of the tables that exist, also if nft cannot list them, and returns one step per table.
 * @throws as `TableKeeper.apply`
 */
export async function removeTables(
  kernel: Pick<Kernel, "nftApply" | "nftTable">,
  tables: readonly TableName[],
  isDryRun = false,
): Promise<readonly string[]> {
  const found: TableName[] = [];
  for (const table of tables)
    if (await kernel.nftTable(table.family, table.name).catch(() => !isDryRun)) found.push(table);
  if (!isDryRun && found.length > 0) await kernel.nftApply(textNotation.write(planReplacement(found, [])));
  return found.map((table) => `nft delete table ${tablePath(table)}`);
}
