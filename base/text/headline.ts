/** Divides a long summary into a headline and details, so that the terminal and the web page show the same words. */

/** Two lines of 80 columns. */
const headlineMax = 160;

/** Ends of clauses. A command between backticks and a remark in parentheses have none. */
const clauseEnd = /`[^`]*`|\([^()]*\)|([;:.] |, (?=so |but |and |which ))/g;

/**
 * Returns the longest run of leading clauses that fits, and the rest. If even the first clause is too long, it is
 * divided between two words. No word is lost.
 */
export function splitHeadline(
  summary: string,
  fits = (text: string) => text.length <= headlineMax,
): { readonly headline: string; readonly details?: string } {
  if (fits(summary)) return { headline: summary };
  const clauses = [...summary.matchAll(clauseEnd)].filter(([, end]) => end !== undefined);
  const clause = clauses.findLast(({ index }) => index > 0 && fits(summary.slice(0, index)));
  if (clause) return { headline: summary.slice(0, clause.index), details: summary.slice(clause.index + 2) };
  const words = wordsOf(summary);
  const start = (length: number) => `${words.slice(0, length).join(" ")} …`;
  let length = 1;
  while (length < words.length && fits(start(length + 1))) length++;
  if (length >= words.length) return { headline: summary };
  return { headline: start(length), details: words.slice(length).join(" ") };
}

/** A command between backticks counts as one word, so that it can be copied. */
export function wordsOf(text: string): string[] {
  return text.match(/(?:`[^`]*`|[^ ])+/g) ?? [];
}
