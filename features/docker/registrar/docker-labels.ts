/**
 * Labels of Docker's containers by the endpoint's id, which is never used again. The network driver does not receive them, so
 * they are known when the registrar has inspected the started container. They are kept on disk, because a restarted agent
 * must not close containers until the engine responds. The same holds for the labels of containers that share another one's
 * address, in Docker or podman.
 */
import { isDeepStrictEqual } from "node:util";
import { Listeners } from "../../../base/listeners/index.ts";
import type { Labels } from "../../../policy/index.ts";
import { parseRecord, putRecord, type Store } from "../../../store/index.ts";
import type { ContainerFacts } from "./facts.ts";
import { ownLabelsOf } from "./requests.ts";

const prefix = "endpoint-labels/";
/** Follows the id. The previous release takes such a key for an endpoint that is gone, and deletes it. */
const ownSuffix = "/own";
const membersPrefix = "endpoint-members/";

/** By the id of the endpoint or container whose address they share. */
type Members = Readonly<Record<string, readonly Labels[]>>;

export interface LabelledContainer {
  readonly labels: Labels;
  readonly fromImage?: readonly string[];
  readonly task?: { readonly hasLabels: boolean };
  readonly attachments: readonly { readonly endpointId?: string }[];
}

export class DockerLabels {
  readonly #store: Store;
  readonly #labels: Map<string, Labels>;
  /** By the engine. */
  readonly #members = new Map<string, Members>();
  readonly #onFailure: (error: unknown) => void;
  readonly #listeners = new Listeners();

  static async open(store: Store, onFailure: (error: unknown) => void): Promise<DockerLabels> {
    const { items } = await store.range(prefix);
    const labels = items.map((item) => [item.key.slice(prefix.length), parseRecord<Labels>(item)] as const);
    const opened = new DockerLabels(store, new Map(labels), onFailure);
    for (const item of (await store.range(membersPrefix)).items)
      opened.#members.set(item.key, parseRecord<Members>(item));
    return opened;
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

  /** Returns the labels without those of the image. */
  ownOf(endpointId: string): Labels | undefined {
    return this.of(endpointId + ownSuffix);
  }

  membersOf(id: string): readonly Labels[] | undefined {
    for (const members of this.#members.values()) if (Object.hasOwn(members, id)) return members[id];
    return undefined;
  }

  /** Labels never change, except those that a task has from its service. Without those, a selector with `NotIn` could admit it. */
  learn(container: LabelledContainer): void {
    const { task } = container;
    if (task?.hasLabels === false) return;
    const isKnown = (id: string) =>
      this.ownOf(id) && (!task || isDeepStrictEqual(this.of(id), container.labels));
    const fresh = container.attachments.flatMap(({ endpointId: id }) =>
      id === undefined || isKnown(id)
        ? []
        : ([
            [id, container.labels],
            [id + ownSuffix, ownLabelsOf(container)],
          ] as const),
    );
    if (fresh.length === 0) return;
    for (const [id, labels] of fresh) this.#labels.set(id, labels);
    this.#write(fresh.map(([id, labels]) => putRecord(prefix + id, labels)));
    this.#listeners.notify();
  }

  /** @param running all containers of the engine */
  learnMembers(engine: "docker" | "podman", running: readonly ContainerFacts[]): void {
    const key = membersPrefix + engine;
    const members: Record<string, Labels[]> = {};
    for (const { networkOwner: owner, ...member } of running)
      for (const id of owner ? [owner.id, ...(owner.endpointIds ?? [])] : [])
        members[id] = [...(members[id] ?? []), ownLabelsOf(member)];
    if (isDeepStrictEqual(members, this.#members.get(key) ?? {})) return;
    this.#members.set(key, members);
    this.#write([putRecord(key, members)]);
    this.#listeners.notify();
  }

  forget(endpointIds: readonly string[]): void {
    const known = endpointIds.flatMap((id) => [id, id + ownSuffix]).filter((id) => this.#labels.delete(id));
    if (known.length > 0) this.#write(known.map((id) => ({ op: "delete", key: prefix + id })));
  }

  ids(): readonly string[] {
    return [...this.#labels.keys()].filter((id) => !id.endsWith(ownSuffix));
  }

  #write(success: Parameters<Store["txn"]>[0]["success"]): void {
    this.#store.txn({ success }).catch(this.#onFailure);
  }
}
