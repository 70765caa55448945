/**
 * The pods among this node's endpoints. The last known state of each is kept on disk, by its sandbox's id, which is never
 * used again. So a restarted agent neither closes nor opens a pod while the API server is away.
 */
import { isDeepStrictEqual } from "node:util";
import type { AttachRequest } from "../../../plugins/index.ts";
import type { Pod } from "../../../policy/index.ts";
import { parseRecord, putRecord, type Store } from "../../../store/index.ts";

export interface PodSource {
  readonly cluster: string;
  /** Starts to watch. Calls the listener whenever `podOf` may return something new. */
  start(onChange: () => void): void;
  /**
   * Returns undefined if the endpoint is no pod, and "unknown" until both the pod and its namespace are known. An
   * unchanged pod should be the same object: that saves a comparison.
   */
  podOf(request: AttachRequest): Pod | "unknown" | undefined;
}

const prefix = "endpoint-pods/";

interface Known {
  /** The same object while its content stays, so that results for it can be cached. */
  readonly pod: Pod;
  /** The source's last object. */
  readonly given?: Pod;
}

export class NodePods {
  readonly #journal: Store;
  readonly #known: Map<string, Known>;
  readonly #onFailure: (error: unknown) => void;
  /** Undefined on a node that belongs to no cluster. */
  source: PodSource | undefined;

  static async open(journal: Store, onFailure: (error: unknown) => void): Promise<NodePods> {
    const { items } = await journal.range(prefix);
    const known = items.map(
      (item) => [item.key.slice(prefix.length), { pod: parseRecord<Pod>(item) }] as const,
    );
    return new NodePods(journal, new Map(known), onFailure);
  }

  private constructor(journal: Store, known: Map<string, Known>, onFailure: (error: unknown) => void) {
    this.#journal = journal;
    this.#known = known;
    this.#onFailure = onFailure;
  }

  of(request: AttachRequest): Pod | "unknown" | undefined {
    const given = this.source?.podOf(request);
    if (given === undefined) return undefined;
    const { containerId } = request;
    const known = this.#known.get(containerId);
    if (given === "unknown") return known && known.pod.cluster === this.source?.cluster ? known.pod : given;
    if (given === known?.given) return known.pod;
    const pod = known && isDeepStrictEqual(known.pod, given) ? known.pod : given;
    this.#known.set(containerId, { pod, given });
    if (pod !== known?.pod) this.#write([putRecord(prefix + containerId, pod)]);
    return pod;
  }

  /** Forgets the pods of all other containers. */
  keepOnly(containerIds: ReadonlySet<string>): void {
    for (const id of this.#known.keys()) {
      if (containerIds.has(id)) continue;
      this.#known.delete(id);
      this.#write([{ op: "delete", key: prefix + id }]);
    }
  }

  #write(success: Parameters<Store["txn"]>[0]["success"]): void {
    this.#journal.txn({ success }).catch(this.#onFailure);
  }
}
