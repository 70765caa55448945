/**
 * The state of a node as an immutable value, and the only function that changes it. Each change is a journal
 * change, so the state in memory and the one after a restart cannot differ.
 *
 * Cost: a step copies each map that it changes once, about 30 µs with 1,000 leases. An fsync takes
 * milliseconds.
 */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import { type BootInstant, elapsedSince } from "../boot-clock.ts";
import type { KnownNodeLease } from "../fence.ts";
import type { AddressLease, LeaseOwner, StaticClaim } from "../plan/claims.ts";
import { type Block, type Cell, holdsIp, makeBlock, withCell } from "./block.ts";
import type { JournalChange, JournalRecord } from "./lease-journal.ts";

export interface Quarantined {
  readonly network: string;
  readonly pool: Cidr;
  readonly ip: Ip;
  /** The last owner, who alone may get the address again before the quarantine ends. */
  readonly owner: LeaseOwner;
  readonly untilMs: number;
}

export interface StaticLease {
  readonly claim: StaticClaim;
  readonly releasing: boolean;
}

export interface NodeState {
  readonly nodeLease?: KnownNodeLease;
  readonly blocks: ReadonlyMap<Cidr, Block>;
  /** Addresses claimed individually through the store: leased, in quarantine, or being released. */
  readonly statics: ReadonlyMap<Ip, StaticLease>;
  readonly leases: ReadonlyMap<Ip, AddressLease>;
  /** Addresses in quarantine, ordered by its end. */
  readonly quarantined: ReadonlyMap<Ip, Quarantined>;
}

/** The time and options that a step needs. */
export interface StepContext {
  readonly nowMs: number;
  readonly wallMs: number;
  readonly boot: BootInstant;
  readonly quarantineMs: number;
  /** The networks in which no quarantine ends. */
  readonly holding?: ReadonlySet<string> | undefined;
  /** Replaces the margin that fits the lease. */
  readonly marginMs: number | undefined;
}

export const emptyState: NodeState = {
  blocks: new Map(),
  statics: new Map(),
  leases: new Map(),
  quarantined: new Map(),
};

const replayOrder = ["term", "block", "static", "lease", "rest"] as const;

/** The state after a restart: quarantines start again, and no static claim is reserved for a pending allocation. */
export function restoreState(records: readonly JournalRecord[], context: StepContext): NodeState {
  const draft = new StateDraft(emptyState, context);
  const rank = (record: JournalRecord) => replayOrder.indexOf(record.kind);
  for (const record of records.toSorted((a, b) => rank(a) - rank(b))) draft.apply({ op: "put", record });
  const { state } = draft;
  const statics = [...state.statics].map(([ip, staticLease]): [Ip, StaticLease] => [
    ip,
    {
      ...staticLease,
      releasing: staticLease.releasing || !(state.leases.has(ip) || state.quarantined.has(ip)),
    },
  ]);
  return { ...state, statics: new Map(statics) };
}

/** Collects the changes of one step; the original state stays unchanged. */
export class StateDraft {
  readonly #context: StepContext;
  readonly #changes: JournalChange[] = [];
  #state: NodeState;
  /** Maps that this draft has copied and may write. */
  readonly #own = new Set<unknown>();

  constructor(state: NodeState, context: StepContext) {
    this.#state = state;
    this.#context = context;
  }

  get state(): NodeState {
    return this.#state;
  }

  get changes(): readonly JournalChange[] {
    return this.#changes;
  }

  put(record: JournalRecord): void {
    this.apply({ op: "put", record });
  }

  drop(kind: "block" | "static" | "lease" | "rest", id: Cidr | Ip): void {
    this.apply({ op: "drop", kind, id });
  }

  apply(change: JournalChange): void {
    this.#changes.push(change);
    switch (change.op) {
      case "put":
        this.#put(change.record);
        break;
      case "drop":
        this.#drop(change);
        break;
      case "clear":
        this.#state = {
          ...emptyState,
          ...(this.#state.nodeLease ? { nodeLease: this.#state.nodeLease } : {}),
        };
        break;
      default:
        change satisfies never;
    }
  }

  #put(record: JournalRecord): void {
    switch (record.kind) {
      case "term":
        this.#putNodeLease(record);
        break;
      case "block":
        this.#putBlock(makeBlock(record.claim, record.releasing));
        break;
      case "static":
        this.#writable("statics").set(record.claim.ip, { claim: record.claim, releasing: record.releasing });
        this.#recolour(record.claim.ip);
        break;
      case "lease":
        this.#writable("leases").set(record.lease.ip, record.lease);
        this.#recolour(record.lease.ip);
        break;
      case "rest": {
        const { network, pool, ip, owner } = record;
        const untilMs = this.#context.nowMs + this.#context.quarantineMs;
        this.#writable("quarantined").set(ip, { network, pool, ip, owner, untilMs });
        this.#recolour(ip);
        break;
      }
      default:
        record satisfies never;
    }
  }

  #putNodeLease(record: Extract<JournalRecord, { kind: "term" }>): void {
    const spanMs = record.renewed && elapsedSince(record.renewed, this.#context.boot);
    const { epoch, reclaimAfterMs, nextEpoch } = record;
    const atMs = spanMs === undefined ? undefined : this.#context.nowMs - spanMs;
    const nodeLease = {
      epoch,
      reclaimAfterMs,
      ...(nextEpoch !== undefined && { nextEpoch }),
      ...(atMs === undefined ? {} : { renewedAtMs: atMs, journaledAtMs: atMs }),
    };
    this.#state = { ...this.#state, nodeLease };
  }

  /** Adds a block. If the reply to its claim was lost before, the node may already hold single addresses of it. */
  #putBlock(block: Block): void {
    const { cidr } = block.claim;
    const known = this.#state.blocks.get(cidr);
    const isSame = known?.claim.serial === block.claim.serial && known.claim.epoch === block.claim.epoch;
    this.#writable("blocks").set(cidr, isSame ? { ...known, releasing: block.releasing } : block);
    if (isSame) return;
    for (const map of [this.#state.statics, this.#state.leases, this.#state.quarantined]) {
      for (const ip of map.keys()) if (holdsIp(block, ip)) this.#recolour(ip);
    }
  }

  #drop({ kind, id }: Extract<JournalChange, { op: "drop" }>): void {
    if (kind === "block") {
      this.#writable("blocks").delete(id as Cidr);
      return;
    }
    const table = ({ static: "statics", lease: "leases", rest: "quarantined" } as const)[kind];
    this.#writable(table).delete(id as Ip);
    this.#recolour(id as Ip);
  }

  /** Updates the address's cell in the node's own block, if it lies in one, from the tables. */
  #recolour(ip: Ip): void {
    const block = blockHolding(this.#state, ip);
    if (!block) return;
    const { leases, quarantined, statics } = this.#state;
    const idle: Cell = statics.has(ip) || block.claim.reserved.includes(ip) ? "reserved" : "free";
    const cell = leases.has(ip) ? "held" : quarantined.has(ip) ? "quarantined" : idle;
    this.#writable("blocks").set(block.claim.cidr, withCell(block, ip, cell));
  }

  #writable<K extends "blocks" | "statics" | "leases" | "quarantined">(key: K): MapOf<NodeState[K]> {
    const current = this.#state[key];
    if (this.#own.has(current)) return current as MapOf<NodeState[K]>;
    const copy = new Map(current as ReadonlyMap<string, unknown>);
    this.#own.add(copy);
    this.#state = { ...this.#state, [key]: copy };
    return copy as MapOf<NodeState[K]>;
  }
}

type MapOf<M> = M extends ReadonlyMap<infer K, infer V> ? Map<K, V> : never;

export function blockHolding(state: NodeState, ip: Ip): Block | undefined {
  for (const block of state.blocks.values()) if (holdsIp(block, ip)) return block;
  return undefined;
}
