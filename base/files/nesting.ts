/** `JSON.parse` accepts any depth, but `JSON.stringify` and other recursive code overflow the stack on such a value. */

/** Returns true if objects and lists are nested in more than `depthMax` levels. Never descends further than that. */
export function isNestedDeeper(value: unknown, depthMax: number): boolean {
  if (typeof value !== "object" || value === null) return false;
  return depthMax === 0 || Object.values(value).some((inner) => isNestedDeeper(inner, depthMax - 1));
}
