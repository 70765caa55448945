/**
 * Collects the flows and labels of all nodes for a suggestion, and every reason why some are missing.
 *
 * Cost while watching: one request per second, and one for the labels every `labelsIntervalMs`.
 */
import {
  type Flow,
  type Flows,
  flowNotes,
  flowsFollowMs,
  flowsShownMax,
  type LabelledContainer,
} from "../../../api/index.ts";
import { type Clock, pause } from "../../../base/clock/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import type { Choice } from "./suggest-policies.ts";

export const suggestLimits = {
  /** Distinct flows that `heddle policy suggest` keeps; also the containers. */
  observedFlowsMax: 50_000,
  /** Distinct reasons for an incomplete suggestion that are listed. */
  observedGapsMax: 50,
  /** Time between two readings of the labels, well below the time in which a node forgets ended containers. */
  labelsIntervalMs: 15_000,
} as const;

/** Sends `GET /v1/heddle/flows` with these parameters. */
export type ReadFlows = (query: Readonly<Record<string, string>>) => Promise<Flows>;

export class Observation {
  readonly #read: ReadFlows;
  readonly #choice: Choice;
  readonly #flows = new Map<string, Flow>();
  readonly #containers = new Map<string, LabelledContainer>();
  readonly #gaps = new Set<string>();

  constructor(read: ReadFlows, choice: Choice) {
    this.#read = read;
    this.#choice = choice;
  }

  get flows(): readonly Flow[] {
    return [...this.#flows.values()];
  }

  get containers(): readonly LabelledContainer[] {
    return [...this.#containers.values()];
  }

  get gaps(): readonly string[] {
    return [...this.#gaps];
  }

  /** Reads the labels and the recent flows. Returns the cursor for `watch`, if asked to follow. */
  async begin(follows: boolean): Promise<string> {
    const recent = await this.#readFlows({ verdict: "allowed", ...(follows && { follow: "true" }) });
    this.#noteGaps(recent);
    // At once, because a silent node delays each request, and the other nodes end an idle follower.
    const [audited] = await Promise.all([
      this.#readFlows({ audit: "true" }),
      this.#readLabels(),
      this.#readRefusals(),
    ]);
    this.#noteGaps(audited);
    return recent.cursor ?? "";
  }

  /** Adds new flows until the time has passed or the signal aborts. A failed request is repeated, and loses nothing. */
  async watch(start: string, forMs: number, clock: Clock, signal: AbortSignal): Promise<void> {
    const endMs = clock.monotonicMs() + forMs;
    let labelsDueMs = clock.monotonicMs() + suggestLimits.labelsIntervalMs;
    let cursor = start;
    for (let isLast = false; !isLast;) {
      await pause(clock, Math.max(0, Math.min(flowsFollowMs, endMs - clock.monotonicMs())), signal);
      isLast = signal.aborted || clock.monotonicMs() >= endMs;
      try {
        const found = await this.#readFlows({ verdict: "allowed", cursor });
        this.#noteGaps(found);
        cursor = found.cursor ?? cursor;
        if (!isLast && clock.monotonicMs() < labelsDueMs) continue;
        labelsDueMs = clock.monotonicMs() + suggestLimits.labelsIntervalMs;
        await Promise.all([this.#readLabels(), this.#readRefusals()]);
      } catch (error) {
        if (!isFabricError(error)) throw error;
        if (isLast) this.#note(`the end of the watch is missing: ${error.message}`);
      }
    }
  }

  /** They only keep flows out of the suggestion, so a missing one is no gap. */
  async #readRefusals(): Promise<void> {
    await this.#readFlows({ verdict: "refused" });
  }

  async #readFlows(query: Readonly<Record<string, string>>): Promise<Flows> {
    const { network } = this.#choice;
    const found = await this.#read({
      ...query,
      halves: "true",
      limit: `${flowsShownMax}`,
      ...(network && { network }),
    });
    for (const flow of found.flows) {
      const { verdict, protocol, from, to, port, via, reason, query: name, isPickedUp } = flow;
      const key = JSON.stringify([verdict, protocol, from, to, port, via, reason, name, isPickedUp]);
      const known = this.#flows.get(key) ?? { ...flow, count: 0 };
      // Only a cursor returns connections that no other response had.
      const count = "cursor" in query ? known.count + flow.count : Math.max(known.count, flow.count);
      this.#keep(this.#flows, key, { ...(known.atMs > flow.atMs ? known : flow), count });
    }
    return found;
  }

  async #readLabels(): Promise<void> {
    const labelKeys = Object.keys(this.#choice.labels).join();
    const found = await this.#read({ limit: "0", labels: "true", ...(labelKeys && { labelKeys }) });
    this.#noteGaps(found);
    const silent = new Set(found.unobserved.map(({ node }) => node));
    for (const [key, known] of this.#containers)
      if (!silent.has(known.node)) this.#containers.set(key, { ...known, hasEnded: true });
    // A node lists the running containers first, and they replace ended ones of the same name.
    for (const container of found.containers?.toReversed() ?? []) {
      const key = `${container.name} ${container.addresses}`;
      const earlier = this.#containers.get(key);
      // The node may be too late to read the range of a container that ends.
      const range = earlier?.portRange && { portRange: earlier.portRange };
      this.#keep(this.#containers, key, { ...range, ...withLookupsOf(earlier, container) });
    }
  }

  #keep<T>(kept: Map<string, T>, key: string, value: T): void {
    if (kept.size < suggestLimits.observedFlowsMax || kept.has(key)) kept.set(key, value);
    else this.#note("the limit observedFlowsMax is reached; add --network, or watch for a shorter time");
  }

  #noteGaps(found: Flows): void {
    for (const note of flowNotes({ ...found, omitted: 0, unaskedNodes: 0 })) this.#note(note);
    if (found.unaskedNodes > 0) this.#note(`${found.unaskedNodes} of the nodes were not asked`);
    if (found.omitted > 0 && found.flows.length > 0)
      this.#note(
        `the nodes had more flows than one request returns${this.#choice.network ? "" : "; add --network"}`,
      );
  }

  #note(gap: string): void {
    if (this.#gaps.size < suggestLimits.observedGapsMax) this.#gaps.add(gap);
  }
}

/** A container that restarts at the same address begins a new list of lookups. */
function withLookupsOf(
  earlier: LabelledContainer | undefined,
  container: LabelledContainer,
): LabelledContainer {
  const { lookups } = container;
  if (!earlier?.lookups || !lookups) return container;
  const answered = [...new Set([...earlier.lookups.answered, ...lookups.answered])];
  return { ...container, lookups: { ...earlier.lookups, ...lookups, answered } };
}
