/** Follows the log: a blocking query on the next key, and a periodic check whether that key was trimmed. */
import { FabricError } from "../../base/errors/index.ts";
import type { WatchHub } from "../core/watch-hub.ts";
import type { ConsulApi } from "./consul-api.ts";
import type { LogKeys } from "./log-keys.ts";
import { Repeat, type RepeatOptions } from "./repeat.ts";
import type { Replica } from "./replica.ts";

export interface LogTailOptions extends Pick<RepeatOptions, "clock" | "limits"> {
  readonly api: ConsulApi;
  readonly keys: LogKeys;
  readonly hub: WatchHub;
  readonly replica: Replica;
}

export function followLog(options: LogTailOptions): Repeat {
  const { api, keys, hub, replica } = options;
  let index = "0";
  /** After an interruption, the log may be a different one. */
  let isInterrupted = false;
  return new Repeat({
    ...options,
    turn: async (signal) => {
      if (isInterrupted) await replica.catchUp();
      isInterrupted = false;
      hub.resume();
      const seq = replica.current.seq + 1;
      const next = await api.blockOn(keys.entry(seq), index, signal);
      const isOlder = Number(next.index) < Number(index);
      // Consul's documentation asks clients to reset the index when it goes backwards.
      index = isOlder ? "0" : next.index;
      if (next.found && !isOlder) replica.apply(seq, next.found);
      else await replica.catchUp();
    },
    failed: (error) => {
      isInterrupted = true;
      hub.interrupt(
        error instanceof FabricError
          ? error
          : new FabricError("STORE_UNAVAILABLE", "follow the log in Consul", { cause: error }),
      );
    },
  });
}
