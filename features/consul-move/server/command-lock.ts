/** Lets one server at a time carry out a command of the move. A server that loses the lock can no longer write to the store. */
import { type Clock, every } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { fencedStore, type Store } from "../../../store/index.ts";
import { consulMoveLimits } from "../limits.ts";
import { refusal } from "../refusals.ts";
import { commandKey as key } from "./keys.ts";

const { commandLeaseMs } = consulMoveLimits;
const retryMs = 200;

/** Outwaits the lock of a lost server. @throws MOVE_REFUSED, the errors of `work` and of the store */
export async function withCommandLock<T>(
  store: Store,
  clock: Clock,
  work: (fenced: Store) => Promise<T>,
): Promise<T> {
  const { id: lease } = await store.grantLease(commandLeaseMs);
  const renew = () => store.keepAlive(lease).catch(() => undefined);
  const renewal = every(commandLeaseMs / 8, clock, () => detach("renew the lock of the move", renew()));
  try {
    for (const untilMs = clock.monotonicMs() + 2 * commandLeaseMs; ; await clock.sleep(retryMs)) {
      const { succeeded, revision } = await store.txn({
        compare: [{ key, exists: false }],
        success: [{ op: "put", key, value: new Uint8Array(0), lease }],
      });
      if (succeeded)
        return await work(fencedStore(store, { key, createRevision: revision }, () => undefined));
      if (clock.monotonicMs() >= untilMs)
        throw refusal(
          "move from Consul: another command of the move is in progress",
          "wait for its end, and see `heddle status`",
        );
    }
  } finally {
    renewal.cancel();
    await store.revokeLease(lease).catch(() => undefined);
  }
}
