/** Mutants that no test can tell from the original: a part of their description, and the reason. They count as survivors. */
export const equivalents: readonly (readonly [part: string, reason: string])[] = [
  ["(holdKey)?.ips ?? «[]»", "a static claim and its hold record are written together"],
  ["«this.#full.size === 0»", "the shortcut only saves time"],
  ['«effect.kind === "answer"»', "an answer is always the only effect of its step"],
  ["if (!isEntering(state, epoch)) return «[]»", "the caller ignores any effect that is no answer"],
  ['claim)) return { kind: «"answer"», answer: undefined }', "a release ignores the result"],
  ["«blocks.size + statics.size === 0»", "the shortcut only saves a write"],
];
