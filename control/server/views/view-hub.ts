/**
 * All views with subscribers, each computed once for all agents. A view without subscribers is kept for a while, so
 * that reconnecting agents find its history. The number of such views is limited: the longest unused one is closed
 * first, and none of them prevents another view from being opened.
 */
import type { Clock, Timer } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { ControlServerLimits } from "../../limits.ts";
import { unknownView } from "./catalog-view-sources.ts";
import { SharedView } from "./shared-view.ts";
import type { ViewFeed, ViewSource } from "./view-source.ts";

export interface OpenView {
  readonly view: SharedView;
  readonly feed: ViewFeed;
}

interface Slot {
  readonly opening: Promise<OpenView>;
  users: number;
  linger: Timer | undefined;
}

export class ViewHub {
  readonly #sources: readonly ViewSource[];
  readonly #clock: Clock;
  readonly #limits: ControlServerLimits;
  readonly #tenantCount: () => number;
  readonly #slots = new Map<string, Slot>();
  /** Views without subscribers, the longest unused first. */
  readonly #lingering = new Map<string, Slot>();

  constructor(
    sources: readonly ViewSource[],
    clock: Clock,
    limits: ControlServerLimits,
    tenantCount = () => 0,
  ) {
    this.#tenantCount = tenantCount;
    this.#sources = sources;
    this.#clock = clock;
    this.#limits = limits;
  }

  get size(): number {
    return this.#slots.size;
  }

  /** The room for the selectors of tenants, beyond the other limits. */
  get tenantViews(): number {
    return this.#tenantCount() * this.#limits.viewsPerTenant;
  }

  get prefixes(): readonly string[] {
    return this.#sources.map(({ prefix }) => prefix);
  }

  /** Each acquire needs one release. @throws CONTROL_VIEW_UNKNOWN, CONTROL_LIMIT, errors of the source */
  async acquire(name: string): Promise<OpenView> {
    const slot = this.#slots.get(name) ?? this.#open(name);
    slot.users += 1;
    slot.linger?.cancel();
    this.#lingering.delete(name);
    try {
      return await slot.opening;
    } catch (error) {
      if (this.#slots.get(name) === slot) this.#slots.delete(name);
      throw error;
    }
  }

  release(name: string): void {
    const slot = this.#slots.get(name);
    if (!slot) return;
    slot.users -= 1;
    if (slot.users > 0) return;
    const { viewLingerMs, viewsLingeringMax } = this.#limits;
    slot.linger = this.#clock.setTimer(viewLingerMs, () => this.#drop(name, slot));
    this.#lingering.set(name, slot);
    if (this.#lingering.size > viewsLingeringMax) this.#dropLongestUnused();
  }

  /** Resolves when every open view has the content of this revision or a later one. Rejects with the signal's reason. */
  async caughtUp(revision: number, signal: AbortSignal): Promise<void> {
    const caughtUp = ({ opening }: Slot) =>
      opening.then(
        ({ feed }) => feed.caughtUp(revision, signal),
        () => undefined,
      );
    await Promise.all([...this.#slots.values()].map(caughtUp));
  }

  close(): void {
    for (const [name, slot] of this.#slots) this.#drop(name, slot);
  }

  #open(name: string): Slot {
    const viewsOpenMax = this.#limits.viewsOpenMax + this.tenantViews;
    if (this.#slots.size >= viewsOpenMax) this.#dropLongestUnused();
    if (this.#slots.size >= viewsOpenMax) {
      throw new FabricError(
        "CONTROL_LIMIT",
        `subscribe to view "${name}": the server has ${viewsOpenMax} views open; add a server or raise limits.server-views`,
        { details: { limit: "viewsOpenMax", max: viewsOpenMax } },
      );
    }
    const source = this.#sources.find(({ prefix }) =>
      prefix.endsWith("/") ? name.startsWith(prefix) : name === prefix,
    );
    const rest = name.slice(source?.prefix.length);
    if (!source || (source.prefix.endsWith("/") && rest === "")) throw unknownView(name);
    const view = new SharedView(name, this.#limits);
    const opening = source.open(rest, view).then((feed) => ({ view, feed }));
    const slot: Slot = { opening, users: 0, linger: undefined };
    this.#slots.set(name, slot);
    return slot;
  }

  #dropLongestUnused(): void {
    const [oldest] = this.#lingering;
    if (oldest) this.#drop(...oldest);
  }

  #drop(name: string, slot: Slot): void {
    slot.linger?.cancel();
    if (this.#lingering.get(name) === slot) this.#lingering.delete(name);
    if (this.#slots.get(name) === slot) this.#slots.delete(name);
    detach(
      "open a view",
      slot.opening.then(
        ({ feed }) => feed.close(),
        () => undefined,
      ),
    );
  }
}
