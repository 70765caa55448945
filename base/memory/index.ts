/**
 * Returns the memory of garbage to the system. V8 does that by itself late and in part, because the heap of an idle thread
 * never reaches a limit.
 */
import { flushCompileCache } from "node:module";

/**
 * Compacts the heap of the calling thread and shrinks its young generation. The thread pauses for about 5 ms per MB of live
 * heap. Does nothing without `--expose-gc`, which `cli/heddle` sets.
 */
export function shrinkHeap(): void {
  if (!globalThis.gc) return;
  // Node otherwise keeps the compiled code of every module until the exit, to write it then.
  flushCompileCache();
  globalThis.gc({ type: "major", execution: "sync", flavor: "last-resort" });
}
