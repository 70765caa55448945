/**
 * Reads and prints counts, sizes and durations as people write them: `20,000`, `512KiB`, `1m30s`, `14d`. Options, settings
 * and labels share this parser; Consul's API has Go's form (registry/go-duration.ts). `parse-duration` refuses no mistake that has a
 * number: it reads `10` as 10 ms, `1,5h` as 15 hours, and `5 hors 30m` as 30 minutes.
 */

export type Unit = "count" | "size" | "duration";

/** Factors by suffix. Sizes are in bytes, durations in milliseconds. */
const factors: Readonly<Record<Unit, Readonly<Record<string, number>>>> = {
  count: { "": 1 },
  size: { "": 1, b: 1, kb: 1e3, mb: 1e6, k: 2 ** 10, m: 2 ** 20, kib: 2 ** 10, mib: 2 ** 20 },
  duration: {
    ns: 1e-6,
    us: 1e-3,
    µs: 1e-3,
    ms: 1,
    s: 1000,
    m: 60_000,
    min: 60_000,
    h: 3_600_000,
    d: 86_400_000,
  },
};

/** Returns undefined unless the text is a whole quantity of this unit. Only a duration may have several parts. */
export function parseQuantity(text: string, unit: Unit): number | undefined {
  const plain = text.toLowerCase().replace(/(?<=\d)[,_](?=\d{3}(?!\d))/g, "");
  const parts = [...plain.matchAll(/(\d*\.\d+|\d+) ?([a-zµ]*) ?/gy)];
  if (parts.map(([part]) => part).join("") !== plain) return undefined;
  if (parts.length === 0 || (parts.length > 1 && unit !== "duration")) return undefined;
  let total = 0;
  for (const [, number, suffix = ""] of parts)
    total += Number(number) * (factors[unit][suffix] ?? Number.NaN);
  if (unit !== "count") total = Math.round(total);
  // The caller names the maximum of a duration.
  return (unit === "duration" ? Number.isFinite(total) : Number.isSafeInteger(total)) ? total : undefined;
}

const printed: Readonly<Record<Unit, readonly string[]>> = {
  count: [],
  size: ["MiB", "KiB"],
  duration: ["h", "m", "s", "ms"],
};

/** Uses the largest suffix that needs no fraction. `parseQuantity` reads the result. */
export function printQuantity(value: number, unit: Unit): string {
  for (const suffix of printed[unit]) {
    const factor = factors[unit][suffix.toLowerCase()] ?? 1;
    if (value % factor === 0) return `${value / factor}${suffix}`;
  }
  return String(value);
}
