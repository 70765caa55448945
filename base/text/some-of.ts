/** Lists that fit into one line, however many names there are. */
import { formatNumber } from "./quantities.ts";

/** Returns `a, b, c and 12 more`. `total` is for a list that is itself cut. */
export function someOf(names: readonly string[], namedMax = 3, total = names.length): string {
  const more = total - namedMax;
  return `${names.slice(0, namedMax).join(", ")}${more > 0 ? ` and ${formatNumber(more)} more` : ""}`;
}
