/**
 * Tells which members of a set may differ from the fabric: all of a new set, those that differed at the last comparison, and
 * those whose topic in the registry has changed since then. A member whose kind has no topic is always among them.
 *
 * Cost: a change of the registry adds its topics to one set. A comparison then costs what has changed, whatever the size of the set.
 */
import { type RegistryReads, type Topic, topicKey } from "../../registry/index.ts";
import type { SetMember } from "./declaration/member.ts";

/** Changed topics between two comparisons, above which all members are compared. */
const topicsMax = 100_000;

interface Watched {
  readonly members: readonly SetMember[];
  /** Positions of the members by topic; "" has those without one. */
  readonly byTopic: ReadonlyMap<string, readonly number[]>;
  /** Undefined stands for all. */
  suspects: Set<number> | undefined;
}

export class Suspects {
  readonly #topicOf: (member: SetMember) => Topic | undefined;
  readonly #sets = new Map<string, Watched>();
  readonly #changed = new Set<string>();

  constructor(registry: Pick<RegistryReads, "onChange">, topicOf: (member: SetMember) => Topic | undefined) {
    this.#topicOf = topicOf;
    registry.onChange(({ topics }) => {
      if (this.#sets.size === 0) return;
      for (const topic of topics) this.#changed.add(topic);
      if (this.#changed.size <= topicsMax) return;
      this.#changed.clear();
      for (const watched of this.#sets.values()) watched.suspects = undefined;
    });
  }

  /** Forgets all other sets. */
  keepOnly(names: Pick<ReadonlySet<string>, "has">): void {
    for (const name of this.#sets.keys()) if (!names.has(name)) this.#sets.delete(name);
  }

  /**
   * Passes the suspects to `compare` in the order of the set. It returns those that differ, and only they stay suspects. A
   * change during the comparison counts for the next one.
   */
  async compare<Change extends { readonly member: SetMember }>(
    name: string,
    members: readonly SetMember[],
    compare: (suspects: readonly SetMember[]) => Promise<readonly Change[]>,
  ): Promise<readonly Change[]> {
    this.#noteChanges();
    const watched = this.#watch(name, members);
    const before = watched.suspects;
    const positions = before
      ? [...before.union(new Set(watched.byTopic.get("")))].sort((a, b) => a - b)
      : [...members.keys()];
    watched.suspects = new Set();
    try {
      const changes = await compare(positions.map((at) => members[at] as SetMember));
      const differing = new Set(changes.map(({ member }) => member));
      for (const at of positions) if (differing.has(members[at] as SetMember)) watched.suspects?.add(at);
      return changes;
    } catch (error) {
      for (const at of positions) watched.suspects?.add(at);
      throw error;
    }
  }

  #watch(name: string, members: readonly SetMember[]): Watched {
    const known = this.#sets.get(name);
    if (known?.members === members) return known;
    const byTopic = Map.groupBy(members.keys(), (at) => {
      const topic = this.#topicOf(members[at] as SetMember);
      return topic ? topicKey(topic) : "";
    });
    const watched = { members, byTopic, suspects: undefined };
    this.#sets.set(name, watched);
    return watched;
  }

  #noteChanges(): void {
    for (const { byTopic, suspects } of this.#sets.values())
      for (const topic of this.#changed.intersection(byTopic))
        for (const at of byTopic.get(topic) ?? []) suspects?.add(at);
    this.#changed.clear();
  }
}
