/** The fast path: a BPF cache that repeats the verdicts of nftables for established flows. Its code is loaded on demand. */
export type { FormerSettings } from "./conntrack-settings.ts";
export type { FastPathStatus } from "./fast-path.ts";
export type { Unknown as FastPathUnknown } from "./placement.ts";

export const loadFastPath = () => import("./fast-path.ts");
export const loadFastPathRemoval = () => import("./removal.ts");
