/**
 * The one seed of property tests and laboratories. They draw the same cases in every run, so that a commit passes or fails
 * by its own content. `PROPERTY_SEED` selects other cases, or repeats a failure with the seed that it printed.
 */
const text = process.env["PROPERTY_SEED"] ?? "1";
if (!/^-?\d+$/.test(text)) throw new Error(`read PROPERTY_SEED: "${text}" is not a seed; give an integer`);

export const seed = Number(text);
