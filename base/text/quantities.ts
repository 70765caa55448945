/**
 * Writes numbers, plurals and times as a person would. The text is the same in every locale. The web page uses these
 * functions too, so this module imports nothing.
 */

const scales = ["million", "billion", "trillion", "quadrillion", "quintillion"];

/** Returns `9,870`, `16.8 million` or `7.9e28`: exact below a million, rounded above. */
export function formatNumber(value: number | bigint): string {
  const number = Number(value);
  if (number < 0) return `-${formatNumber(-number)}`;
  if (number < 1e6) return String(number).replace(/^(\d{1,3})(\d{3})(?!\d)/, "$1,$2");
  for (const [at, scale] of scales.entries()) {
    const scaled = number / 1000 ** (at + 2);
    if (scaled < 999.5) return `${Number(scaled.toFixed(scaled < 100 ? 1 : 0))} ${scale}`;
  }
  return number.toExponential(1).replace("+", "");
}

/** Returns `1 node`, `2 policies` or `1,024 addresses`. Irregular words need `several`: `count(n, "node has", "nodes have")`. */
export function count(value: number | bigint, one: string, several = plural(one)): string {
  return `${formatNumber(value)} ${Number(value) === 1 ? one : several}`;
}

/** Returns `340 ms`, `1.5 s`, `13 s`, `4 min 10 s`, `25 min`, `2 h 5 min` or `3 days`. */
export function formatDuration(ms: number): string {
  if (ms < 999.5) return `${Math.max(0, Math.round(ms))} ms`;
  if (ms < 9950) return `${Number((ms / 1000).toFixed(1))} s`;
  const seconds = Math.round(ms / 1000);
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 600) return twoUnits(seconds, "min", "s");
  const minutes = Math.round(seconds / 60);
  if (minutes < 60) return `${minutes} min`;
  if (minutes < 600) return twoUnits(minutes, "h", "min");
  const hours = Math.round(minutes / 60);
  return hours < 48 ? `${hours} h` : count(Math.round(hours / 24), "day");
}

/**
 * Returns the time since an event in one unit, rounded down: `13 s`, `4 min`, `2 h` or `3 days`. A negative age comes from
 * the clocks of two hosts, and reads `0 s`.
 */
export function formatAge(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 2 * 3600) return `${Math.floor(seconds / 60)} min`;
  const hours = Math.floor(seconds / 3600);
  return hours < 48 ? `${hours} h` : count(Math.floor(hours / 24), "day");
}

/** Returns `13 s ago`, or `just now` within the first second. */
export function ago(ms: number): string {
  return ms < 1000 ? "just now" : `${formatAge(ms)} ago`;
}

function twoUnits(amount: number, large: string, small: string): string {
  const rest = amount % 60;
  return `${(amount - rest) / 60} ${large}${rest === 0 ? "" : ` ${rest} ${small}`}`;
}

function plural(noun: string): string {
  if (/[^aeiou]y$/.test(noun)) return `${noun.slice(0, -1)}ies`;
  return /(?:s|x|ch|sh)$/.test(noun) ? `${noun}es` : `${noun}s`;
}
