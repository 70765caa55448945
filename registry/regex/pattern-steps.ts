/**
 * Estimates the size of a compiled pattern before it is compiled: a counted repetition copies its operand, so a pattern of
 * 100 characters could otherwise occupy the process for a second. Patterns that the engine rejects may get any estimate.
 */

/** Steps of a regular expression in a filter or template. */
export const regexStepsMax = 1000;
/** Steps of a regular expression times the characters of one text. Up to 32 steps, a text may have any length. */
export const regexWorkMax = 2 ** 21;
export const regexStepsAlwaysAllowed = 32;
/** Work on many texts after which other requests are served. */
export const regexSliceWork = 2 ** 16;

/** A quoted text, an escape, a class, the start of a group, a counted repetition, or any other character. */
const token =
  /\\(?:Q.*?(?:\\E|$)|[pPx]\{[^}]*(?:\}|$)|.)|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\])*(?:\]|$)|\((?:\?:)?|\{(\d+)(?:,(\d*))?\}|./gsu;

export function stepsOf(pattern: string): number {
  const outer: number[] = [];
  let steps = 0;
  let operand = 0;
  for (const [text, min, max] of pattern.matchAll(token)) {
    if (text.startsWith("(")) {
      outer.push(steps);
      steps = 1;
    } else if (text === ")") {
      operand = steps;
      steps += outer.pop() ?? 0;
    } else if (min !== undefined) {
      const times = Math.max(1, Number(min), Number(max ?? 0));
      steps += operand * (times - 1);
    } else {
      operand = text.startsWith("\\Q") ? text.length : 1;
      steps += operand;
    }
  }
  return steps;
}
