/**
 * Watches the kernel's tables of neighbours, which have a limit and which every new connection needs.
 * Cost: two small files of /proc per reading.
 *
 * The number of neighbours includes permanent entries, which do not count against the limit. So a warning also needs a
 * recent forced collection. Linux shows these figures only in the host's first network namespace.
 * Sources: ip-sysctl.rst in the kernel's documentation, lnstat(8).
 */
import type { Clock } from "../../../base/clock/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import type { HostView } from "../../../host/index.ts";
import { observationLimits } from "../../process/limits.ts";

type Files = Pick<HostView, "read">;

const { tableWarningPercent, tableEventShownMs } = observationLimits;

const neighbourTables = [
  { family: "ipv4", path: "/proc/net/stat/arp_cache" },
  { family: "ipv6", path: "/proc/net/stat/ndisc_cache" },
] as const;

export class NeighbourTables {
  readonly #files: Files;
  readonly #clock: Clock;
  readonly #counters = new Map<string, { readonly value: number; readonly roseAtMs: number }>();

  constructor(files: Files, clock: Clock) {
    this.#files = files;
    this.#clock = clock;
  }

  findings(): Problem[] {
    return neighbourTables.flatMap(({ family, path }) => {
      const text = this.#files.read(path);
      if (text === undefined) return [];
      const isFull = this.#hasRisen(`${family} refusals`, sum(column(text, "table_fulls")));
      const evicts = this.#hasRisen(`${family} collections`, sum(column(text, "forced_gc_runs")));
      if (!isFull && !evicts) return [];
      const max = Number(this.#files.read(`/proc/sys/net/${family}/neigh/default/gc_thresh3`));
      const [entries = 0] = column(text, "entries");
      if (!(max > 0) || (!isFull && entries * 100 < max * tableWarningPercent)) return [];
      return { code: "neighbours-full", facts: { family, max, isFull } };
    });
  }

  #hasRisen(counter: string, value: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    const before = this.#counters.get(counter) ?? { value, roseAtMs: Number.NEGATIVE_INFINITY };
    const roseAtMs = value > before.value ? nowMs : before.roseAtMs;
    this.#counters.set(counter, { value, roseAtMs });
    return nowMs - roseAtMs < tableEventShownMs;
  }
}

/** Returns the column's value for each CPU. */
function column(text: string, name: string): number[] {
  const [head = [], ...lines] = text
    .trim()
    .split("\n")
    .map((line) => line.trim().split(/\s+/));
  return lines.map((line) => Number.parseInt(line[head.indexOf(name)] ?? "0", 16));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, each) => total + each, 0);
}
