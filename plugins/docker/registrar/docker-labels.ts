/**
 * Labels of Docker's containers by the endpoint's id, which is never used again. The network driver does not receive them, so
 * they are known when the registrar has inspected the started container. They are kept on disk, because a restarted agent
 * must not close containers until the engine responds.
 */
import { Listeners } from "../../../base/listeners/index.ts";
import type { Labels } from "../../../policy/index.ts";
import { encodeRecord, parseRecord, type Store } from "../../../store/index.ts";

const prefix = "endpoint-labels/";

export interface LabelledContainer {
  readonly labels: Labels;
  readonly attachments: readonly { readonly endpointId?: string }[];
}

export class DockerLabels {
  readonly #store: Store;
  readonly #labels: Map<string, Labels>;
  readonly #onFailure: (error: unknown) => void;
  readonly #listeners = new Listeners();

  static async open(store: Store, onFailure: (error: unknown) => void): Promise<DockerLabels> {
    const { items } = await store.range(prefix);
    const labels = items.map((item) => [item.key.slice(prefix.length), parseRecord<Labels>(item)] as const);
    return new DockerLabels(store, new Map(labels), onFailure);
  }

  private constructor(store: Store, labels: Map<string, Labels>, onFailure: (error: unknown) => void) {
    this.#store = store;
    this.#labels = labels;
    this.#onFailure = onFailure;
  }

  /** Calls the listener when new labels are known. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  of(endpointId: string): Labels | undefined {
    return this.#labels.get(endpointId);
  }

  /** Labels of a container never change. */
  learn({ labels, attachments }: LabelledContainer): void {
    const fresh = attachments.flatMap(({ endpointId }) =>
      endpointId !== undefined && !this.#labels.has(endpointId) ? [endpointId] : [],
    );
    if (fresh.length === 0) return;
    const value = encodeRecord(labels);
    for (const id of fresh) this.#labels.set(id, labels);
    this.#write(fresh.map((id) => ({ op: "put", key: prefix + id, value })));
    this.#listeners.notify();
  }

  forget(endpointIds: readonly string[]): void {
    const known = endpointIds.filter((id) => this.#labels.delete(id));
    if (known.length > 0) this.#write(known.map((id) => ({ op: "delete", key: prefix + id })));
  }

  ids(): readonly string[] {
    return [...this.#labels.keys()];
  }

  #write(success: Parameters<Store["txn"]>[0]["success"]): void {
    this.#store.txn({ success }).catch(this.#onFailure);
  }
}
