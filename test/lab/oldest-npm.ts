/** The oldest npm and Node that can install Heddle. Both programs are in `node_modules/.bin` of the entry. */
import { buildStep, cacheEntry } from "./cache.ts";

const packages = ["npm@11.12.1", `node-linux-${process.arch}@26.0.0`];

export const oldestNpm = cacheEntry("oldest-npm", [import.meta.filename], (folder) =>
  buildStep(["npm", "install", "--prefix", folder, "--ignore-scripts", "--no-audit", ...packages]),
);
