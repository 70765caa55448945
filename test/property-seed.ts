/**
 * Runs before each test file: property tests draw the same cases in every run, so that a commit passes or fails by its
 * own content. `PROPERTY_SEED` selects other cases, or repeats a failure with the seed that it printed.
 */
import fc from "fast-check";

const text = process.env["PROPERTY_SEED"] ?? "1";
if (!/^-?\d+$/.test(text)) throw new Error(`read PROPERTY_SEED: "${text}" is not a seed; give an integer`);
fc.configureGlobal({ seed: Number(text) });
