/** Reads a repeatable option whose values select among named things. */

/** @throws if a name is unknown */
export function chosen<T>(
  flag: string,
  names: readonly string[],
  all: readonly T[],
  nameOf: (each: T) => string,
): T[] {
  return names.map((name) => {
    const found = all.find((each) => nameOf(each) === name);
    if (!found) throw new Error(`read --${flag} ${name}: expected ${all.map(nameOf).join(" or ")}`);
    return found;
  });
}
