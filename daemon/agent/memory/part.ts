/** The part that returns the garbage of the start and of later bursts to the system (docs/internals/invariants.md#start-and-memory). */
import { shrinkHeap } from "../../../base/memory/index.ts";
import { trimMalloc } from "../../../kernel/index.ts";
import { agentPart } from "../agent-part.ts";
import { type ShrinkableProcess, shrinkWhenIdle } from "./idle-shrinker.ts";

export const memoryPart = agentPart({
  name: "memory",
  open: ({ clock, log, teardown }) => ({
    serve() {
      const own: ShrinkableProcess = {
        cpuMs() {
          const { user, system } = process.cpuUsage();
          return (user + system) / 1000;
        },
        memory: () => process.memoryUsage(),
        trim: trimMalloc,
        shrink() {
          const fromMs = clock.monotonicMs();
          shrinkHeap();
          trimMalloc();
          const pauseMs = Math.round(clock.monotonicMs() - fromMs);
          log.debug({ pauseMs, heapBytes: process.memoryUsage().heapTotal }, "returned unused memory");
        },
      };
      const timer = shrinkWhenIdle(own, clock);
      teardown.add("memory", () => timer.cancel());
    },
  }),
});
