/** Lists that fit into one line, however many names there are. */
import { formatNumber } from "./quantities.ts";

/** Returns `a, b, c and 12 more`. */
export function someOf(names: readonly string[], namedMax = 3): string {
  const more = names.length - namedMax;
  return `${names.slice(0, namedMax).join(", ")}${more > 0 ? ` and ${formatNumber(more)} more` : ""}`;
}
