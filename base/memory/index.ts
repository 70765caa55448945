/** Keeps the heap small. */
export { interned } from "./interned.ts";
export { shrinkHeap } from "./shrink-heap.ts";
