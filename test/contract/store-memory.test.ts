import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../fakes/manual-clock.ts";
import { storeContract } from "./store.ts";

storeContract("memory", async (limits = {}) => {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock, limits });
  return {
    store,
    nowMs: () => clock.monotonicMs(),
    elapse: (ms) => clock.advance(ms),
    dispose: () => store.close(),
  };
});
