/**
 * A copy of the engine's containers with their names, which the engine's events keep current. It is not stored, because the
 * agent cannot know what was renamed while it was stopped.
 *
 * Cost: one list of all containers after each gap in the events. After that, only a created or renamed container is read.
 */
import type { NameChange } from "../engine/event.ts";
import { idsPerListMax, type ListedContainer } from "../engine/listed-container.ts";
import type { ContainerEngine } from "./requester.ts";

export class KnownContainers {
  #byId = new Map<string, ListedContainer>();
  /** The containers that have changed since the last reading began; undefined if any may have. */
  #changed: Set<string> | undefined;
  /** Set during a reading: the containers that were removed meanwhile. */
  #removed: Set<string> | undefined;

  /** Undefined while a name may have passed to another container. */
  get current(): ReadonlyMap<string, ListedContainer> | undefined {
    return this.#changed?.size === 0 && !this.#removed ? this.#byId : undefined;
  }

  /** Without a change, events may have been missed. */
  note(change?: NameChange): void {
    if (change?.isRemoved) {
      this.#byId.delete(change.id);
      this.#removed?.add(change.id);
    } else if (!change || (this.#changed?.add(change.id).size ?? 0) > idsPerListMax)
      this.#changed = undefined;
  }

  /** Reads and returns the changed containers. Calls must not overlap. @throws DOCKER_ENGINE_* */
  async read(engine: ContainerEngine, signal: AbortSignal): Promise<readonly ListedContainer[]> {
    if (this.current) return [];
    const ids = this.#changed && [...this.#changed];
    const removed = new Set<string>();
    this.#changed = new Set();
    this.#removed = removed;
    try {
      const listed = await engine.containers(ids ? { id: ids } : {}, signal);
      const existing = listed.filter(({ id }) => !removed.has(id));
      if (!ids) this.#byId = new Map();
      for (const id of ids ?? []) this.#byId.delete(id);
      for (const each of existing) this.#byId.set(each.id, each);
      return existing;
    } catch (error) {
      this.#changed = undefined;
      throw error;
    } finally {
      this.#removed = undefined;
    }
  }
}
