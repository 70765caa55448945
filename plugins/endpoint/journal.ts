/** The endpoints of this node on disk, one store entry each, with all of them in memory. */
import { randomBytes } from "node:crypto";
import { FabricError } from "../../base/errors/index.ts";
import { parseRecord, putRecord, type Store, type Write } from "../../store/index.ts";
import { type Endpoint, type EndpointRef, showEndpoint } from "./endpoint.ts";

const endpointPrefix = "endpoint/";
const trialKey = "endpoint-trial";
/** Size of a typical entry of one container. */
const trialBytes = 2048;

export class EndpointJournal {
  readonly #store: Store;
  readonly #endpointsMax: number;
  readonly #entries = new Map<string, Endpoint>();
  #listed: readonly Endpoint[] | undefined;

  private constructor(store: Store, endpointsMax: number) {
    this.#store = store;
    this.#endpointsMax = endpointsMax;
  }

  /** @throws ENDPOINT_JOURNAL_INVALID for an entry that cannot be read: guessing would lose or double an address */
  static async open(store: Store, endpointsMax: number): Promise<EndpointJournal> {
    const journal = new EndpointJournal(store, endpointsMax);
    for (const { key, value } of (await store.range(endpointPrefix)).items) {
      journal.#entries.set(key, parseEntry(key, value));
    }
    return journal;
  }

  get(ref: EndpointRef): Endpoint | undefined {
    return this.#entries.get(keyOf(ref));
  }

  /** Returns the same array until an entry changes. */
  list(): readonly Endpoint[] {
    this.#listed ??= [...this.#entries.values()];
    return this.#listed;
  }

  /** @throws ENDPOINT_LIMIT for a new one when the node is full */
  assertRoom(ref: EndpointRef): void {
    if (!this.#entries.has(keyOf(ref)) && this.#entries.size >= this.#endpointsMax) {
      throw new FabricError(
        "ENDPOINT_LIMIT",
        `attach ${showEndpoint(ref)}: the maximum of ${this.#endpointsMax} endpoints is reached on this node`,
        { fix: "remove containers or raise limits.endpoints" },
      );
    }
  }

  /** Resolves when the entry would survive a crash. */
  async put(endpoint: Endpoint): Promise<void> {
    const key = keyOf(endpoint.request);
    await this.#write(putRecord(key, endpoint));
    this.hold(endpoint);
  }

  /** Changes the entry in memory only; on disk it stays as it is. */
  hold(endpoint: Endpoint): void {
    this.#entries.set(keyOf(endpoint.request), endpoint);
    this.#listed = undefined;
  }

  /**
   * Deletes the entry in memory at once, and resolves when it is deleted on disk. If that fails, restores the
   * entry unless there is a newer one.
   */
  async delete(ref: EndpointRef): Promise<void> {
    const key = keyOf(ref);
    const entry = this.#entries.get(key);
    this.#entries.delete(key);
    this.#listed = undefined;
    try {
      await this.#write({ op: "delete", key });
    } catch (error) {
      if (entry && !this.#entries.has(key)) this.hold(entry);
      throw error;
    }
  }

  /** Fails when an entry cannot be written. @throws what the store throws */
  async tryWrite(): Promise<void> {
    await this.#write({ op: "put", key: trialKey, value: randomBytes(trialBytes) });
  }

  async #write(write: Write): Promise<void> {
    await this.#store.txn({ success: [write] });
  }
}

/** The separator is a slash, which neither an interface name nor an encoded container id can contain. */
function keyOf({ containerId, ifname }: EndpointRef): string {
  return `${endpointPrefix}${encodeURIComponent(containerId)}/${encodeURIComponent(ifname)}`;
}

function parseEntry(key: string, value: Uint8Array): Endpoint {
  try {
    const entry = parseRecord<Endpoint>({ value });
    if (keyOf(entry.request) === key && ["attaching", "attached"].includes(entry.phase)) return entry;
  } catch {
    // falls through to the error below, which names the entry instead of the place of a missing brace
  }
  throw new FabricError(
    "ENDPOINT_JOURNAL_INVALID",
    `open the endpoint journal: entry ${JSON.stringify(key)} is damaged; restore the agent's data directory, or delete the entry after removing its container`,
  );
}
