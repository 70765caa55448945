/**
 * Coordinates of nodes in memory. Pure: receives changes in order of revision and marks topics through a callback.
 * Coordinates of a node that is not in the catalog are stored but not returned.
 */
import type { CoordinateEntry } from "../model.ts";
import type { Topic } from "../wait/topic.ts";

export type CoordinateTopic = Extract<Topic, { kind: "coordinates" | "nodeCoordinates" }>;

export class CoordinateState {
  /** Node in lower case → segment → entry. */
  readonly #entries = new Map<string, Map<string, CoordinateEntry>>();
  readonly #mark: (topic: CoordinateTopic) => void;

  constructor(mark: (topic: CoordinateTopic) => void) {
    this.#mark = mark;
  }

  put(entry: CoordinateEntry): void {
    const node = entry.node.toLowerCase();
    const segments = this.#entries.get(node) ?? new Map();
    this.#entries.set(node, segments.set(entry.segment, entry));
    this.#changed(entry.node);
  }

  delete(nodeName: string, segment: string): void {
    const node = nodeName.toLowerCase();
    const segments = this.#entries.get(node);
    if (!segments?.delete(segment)) return;
    if (segments.size === 0) this.#entries.delete(node);
    this.#changed(nodeName);
  }

  get(node: string, segment: string): CoordinateEntry | undefined {
    return this.#entries.get(node.toLowerCase())?.get(segment);
  }

  /** Sorted by segment. */
  ofNode(node: string): CoordinateEntry[] {
    const segments = [...(this.#entries.get(node.toLowerCase())?.values() ?? [])];
    return segments.sort((a, b) => (a.segment < b.segment ? -1 : 1));
  }

  *list(): Generator<CoordinateEntry> {
    for (const segments of this.#entries.values()) yield* segments.values();
  }

  exists(topic: CoordinateTopic): boolean {
    return topic.kind === "coordinates" || this.#entries.has(topic.node.toLowerCase());
  }

  #changed(node: string): void {
    this.#mark({ kind: "coordinates" });
    this.#mark({ kind: "nodeCoordinates", node });
  }
}
