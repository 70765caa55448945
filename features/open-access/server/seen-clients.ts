/**
 * The clients that use what the finish of the upgrade will close. They are kept in the store, so that the dry run names those
 * of all servers, also after a restart. The previous release ignores these keys.
 *
 * Cost: one write per client and day.
 */
import type { OpenUse } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import type { Log } from "../../../daemon/process/index.ts";
import { readAll, type Store } from "../../../store/index.ts";

const prefix = "open-access/";
/** Maximum number of clients that one process records. */
const clientsMax = 256;

export class SeenClients {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #log: Pick<Log, "warn">;
  /** The recorded day by key. */
  readonly #days = new Map<string, string>();

  constructor(store: Store, clock: Clock, log: Pick<Log, "warn">) {
    this.#store = store;
    this.#clock = clock;
    this.#log = log;
  }

  note(use: OpenUse, client: string): void {
    const key = `${prefix}${use}/${client}`;
    const day = new Date(this.#clock.wallMs()).toISOString().slice(0, 10);
    const recorded = this.#days.get(key);
    if (recorded === day || (recorded === undefined && this.#days.size >= clientsMax)) return;
    this.#days.set(key, day);
    const action = "record a client without a token";
    detach(
      action,
      this.#store.txn({ success: [{ op: "put", key, value: Buffer.from(day) }] }).catch((error: unknown) => {
        this.#days.delete(key);
        this.#log.warn({ error }, action);
      }),
    );
  }

  /** Returns for example "127.0.0.1 on node h2 (last on 2027-01-08)". @throws STORE_UNAVAILABLE */
  async list(use: OpenUse): Promise<readonly string[]> {
    const ofUse = `${prefix}${use}/`;
    const { items } = await readAll(this.#store, [ofUse]);
    return items.map(({ key, value }) => `${key.slice(ofUse.length)} (last on ${Buffer.from(value)})`);
  }

  /** @throws STORE_UNAVAILABLE */
  async forget(): Promise<void> {
    for (const { key } of (await readAll(this.#store, [prefix])).items)
      await this.#store.txn({ success: [{ op: "delete", key }] });
  }
}
