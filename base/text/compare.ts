/** Orders that need no locale. The first `localeCompare` of a process loads ICU's tables, which takes 30 to 50 ms. */

/** By UTF-16 code units, as `sort` does by default. */
export function compareText(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** By the numbers in the texts, so 3.5.9 precedes 3.5.26. A version precedes those that continue it. */
export function compareVersions(a: string, b: string): number {
  const first = numbersOf(a);
  const second = numbersOf(b);
  const differences = first.map((number, at) => number - (second[at] ?? number));
  return differences.find((difference) => difference !== 0) ?? first.length - second.length;
}

function numbersOf(version: string): readonly number[] {
  return (version.match(/\d+/g) ?? []).map(Number);
}
