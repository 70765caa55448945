/** Functions on text that several layers need. */
export { compareText, compareVersions } from "./compare.ts";
export { editDistance } from "./edit-distance.ts";
export { splitHeadline, wordsOf } from "./headline.ts";
export { parseJson } from "./parse-json.ts";
export { ago, count, formatAge, formatDuration, formatNumber } from "./quantities.ts";
export { shellLine, shellOperands, shellWord, shownName } from "./quoting.ts";
export { someOf } from "./some-of.ts";
export { linesOf, readAtMost } from "./streams.ts";
export { parseQuantity, printQuantity, type Unit } from "./units.ts";
