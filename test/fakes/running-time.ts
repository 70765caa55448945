/** Ages a store without waiting, and without firing the timers of a test's clock. */
import { RunningTime, type Store } from "../../store/index.ts";
import { ManualClock } from "./manual-clock.ts";

/** Saves that servers have run for another `ms` since the last write, and returns that count. */
export async function runFor(store: Store, ms: number): Promise<RunningTime> {
  const clock = new ManualClock();
  const time = await new RunningTime(store, clock).load();
  await time.save();
  await clock.advance(ms);
  await time.save();
  return time;
}
