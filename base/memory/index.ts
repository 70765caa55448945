/** Keeps the heap small, and the start short. */
export { interned } from "./interned.ts";
export { lazyCrypto } from "./lazy-crypto.ts";
export { shrinkHeap } from "./shrink-heap.ts";
