/**
 * Returns the memory of garbage to the system. V8 does that by itself late and in part, because the heap of an idle thread
 * never reaches a limit.
 */
import { flushCompileCache } from "node:module";
import { runInNewContext } from "node:vm";

/** Another thread can reset the flag just before this one reads it. */
const attemptsMax = 3;

let collect = globalThis.gc;

/** Compacts the heap of the calling thread and shrinks its young generation. The thread pauses for about 5 ms per MB of live heap. */
export function shrinkHeap(): void {
  for (let attempt = 0; !collect && attempt < attemptsMax; attempt++) collect = exposedCollector();
  // When it runs the sources, Node otherwise keeps the compiled code of every module until the exit, to write it then.
  flushCompileCache();
  collect?.({ type: "major", execution: "sync", flavor: "last-resort" });
}

/** Sets `--expose-gc` only for one new context: while it is set, V8 rejects the compiled code that Node has for its own modules. */
function exposedCollector(): typeof globalThis.gc {
  const { setFlagsFromString } = process.getBuiltinModule("node:v8");
  setFlagsFromString("--expose-gc");
  try {
    return runInNewContext("globalThis.gc");
  } finally {
    setFlagsFromString("--no-expose-gc");
  }
}
