/** Selects instances by their tags, which are case-insensitive. An instance costs one look-up per own tag, however many are asked for. */
type Tagged = { readonly tags: readonly string[] };

export function tagFilter(
  required: readonly string[],
  excluded: readonly string[] = [],
): (service: Tagged) => boolean {
  if (required.length + excluded.length === 0) return () => true;
  const within = folded(required);
  const without = folded(excluded);
  return ({ tags }) => {
    const own = folded(tags);
    return own.isSupersetOf(within) && own.isDisjointFrom(without);
  };
}

function folded(tags: readonly string[]): ReadonlySet<string> {
  return new Set(tags.map((tag) => tag.toLowerCase()));
}
