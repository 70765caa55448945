/** Turns a node's desired state into kernel operations. Pure. */
export { DesignCache } from "./design-cache.ts";
export { type EntryPath, type PathEntry, pathEntries } from "./path-entries.ts";
export { orphanLinks, planDesign } from "./plan.ts";
export { removesPoolEntry } from "./pool-entries.ts";
