/**
 * The known contents of one nftables table `heddle`. Listing it starts a process, and leaves 12 MB of garbage with 200 networks. So
 * that happens only after another program changed the table, or in a thorough pass if nftables has changed at all since the last
 * listing. A table loaded here counts as known.
 */
import { isDeepStrictEqual } from "node:util";
import type { Kernel, NftTopic } from "../../kernel/index.ts";
import { nftTableName } from "../entry/ownership.ts";
import { canonicalTable } from "../nft/canonical.ts";
import { lacksRecording, startRecording } from "../nft/refusals.ts";
import { replaceTable } from "../nft/ruleset.ts";
import type { NftObject } from "../nft/syntax.ts";
import { changeTable } from "../nft/table-changes.ts";
import { type KernelFailure, problemOf } from "../problem.ts";

export function tableTopic(family: string): NftTopic {
  return `nft ${family} ${nftTableName}`;
}

export class OwnTable {
  readonly #kernel: Kernel;
  readonly family: string;
  /** The next pass must list the table. */
  isStale = true;
  /** Canonical text of the table, empty for none; undefined when unknown. */
  #contents: string | undefined;
  /** Contents of the table before its last replacement. */
  #replaced: string | undefined;
  /** How this version of nft lists a table, where that differs from the form that Heddle writes. */
  #spelling: { readonly listed: string; readonly written: string } | undefined;
  /** The last change failed. An object of another program may be the cause, so the next one replaces the table. */
  #wasRefused = false;
  /** The contents that last needed no change, and the data from which their objects were built. */
  #settled: { readonly contents: string; readonly source: object } | undefined;
  /** The count of other programs' transactions before the last listing; undefined after an own change. */
  #listedAt: number | undefined;

  #lacksRecording = false;
  /** Why refused packets are not recorded. They are refused anyway. */
  recordingProblem: KernelFailure | undefined;

  constructor(kernel: Kernel, family: string) {
    this.#kernel = kernel;
    this.family = family;
  }

  get exists(): boolean {
    return Boolean(this.#contents);
  }

  refresh(): Promise<KernelFailure[]> {
    this.isStale = false;
    return this.#settle(async () => {
      this.#listedAt = this.#foreignChanges();
      return (await this.#kernel.nftTable(this.family, nftTableName)) ?? [];
    });
  }

  /** True if another listing would return the same as the last one, even if a notification was lost. */
  isAsListed(): boolean {
    return !this.isStale && this.#listedAt !== undefined && this.#listedAt === this.#foreignChanges();
  }

  #foreignChanges(): number | undefined {
    try {
      return this.#kernel.countForeignNftChanges?.();
    } catch {
      // The listing then decides, and reports its own failure.
      return undefined;
    }
  }

  /** True if objects built from equal data needed no commands, and the table has not changed since. */
  isSettledFor(source: object): boolean {
    const settled = this.#settled;
    return (
      settled !== undefined &&
      settled.contents === this.#contents &&
      isDeepStrictEqual(settled.source, source)
    );
  }

  /**
   * Returns the commands that give the table these objects; none while its contents are unknown. `source` is all the data
   * that decides about their canonical text.
   */
  commands(desired: readonly NftObject[], source?: object): readonly unknown[] {
    this.#settled = undefined;
    if (this.#contents === undefined) return [];
    if (this.#contents === canonicalTable(desired)) {
      this.#settled = source && { contents: this.#contents, source };
      return [];
    }
    const change = this.#wasRefused ? undefined : changeTable(this.#contents, desired);
    return change ?? replaceTable(desired, this.family);
  }

  /** Runs commands after which the table has these objects. After a refusal it is unknown until it is listed again. */
  async load(commands: readonly unknown[], desired: readonly NftObject[]): Promise<KernelFailure[]> {
    const problems = commands.length === 0 ? [] : await this.#replace(commands, desired);
    if (this.#lacksRecording) {
      this.#lacksRecording = false;
      this.recordingProblem = await startRecording(this.#kernel, `${this.family} ${nftTableName}`);
    }
    return problems;
  }

  async #replace(commands: readonly unknown[], desired: readonly NftObject[]): Promise<KernelFailure[]> {
    const before = this.#contents;
    this.#listedAt = undefined;
    const problems = await this.#settle(async () => {
      await this.#kernel.nftApply(commands);
      return desired;
    });
    this.#wasRefused = problems.length > 0;
    if (before !== this.#contents) await this.#learnSpelling(before);
    return problems;
  }

  /**
   * Learns how this nft lists the table. If the table reads the same after a replacement as before, it was
   * correct before, and nft only lists it differently. Runs only when a table reads the same for the second
   * time, so that a single repair needs no further listing.
   */
  async #learnSpelling(before: string | undefined): Promise<void> {
    const written = this.#contents;
    const isRepeated = before === this.#replaced;
    this.#replaced = before;
    if (!before || !written || !isRepeated) return;
    await this.refresh();
    if (this.#contents !== before) return;
    this.#spelling = { listed: before, written };
    this.#contents = written;
  }

  async #settle(work: () => Promise<readonly unknown[]>): Promise<KernelFailure[]> {
    this.#contents = undefined;
    try {
      const objects = await work();
      const text = canonicalTable(objects);
      this.#lacksRecording = lacksRecording(objects);
      const contents = text === this.#spelling?.listed ? this.#spelling.written : text;
      // Keeps one copy of a large text instead of two.
      this.#contents = contents === this.#settled?.contents ? this.#settled.contents : contents;
      return [];
    } catch (error) {
      this.isStale = true;
      return [problemOf(`nft table ${nftTableName}`, error)];
    }
  }
}
