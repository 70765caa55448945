/**
 * Computes the next table of a node. Only what selects one of its endpoints gets into the table (endpoint-verdicts.ts), and a
 * large change takes several tables (filter-loading.ts). While only the members of selections change, the rest is reused.
 */
import type { Ip } from "../../../base/addr/index.ts";
import { type FabricError, isFabricError } from "../../../base/errors/index.ts";
import type { NetworkPolicy } from "../../../policy/index.ts";
import { type EndpointChain, isRestricting } from "./endpoint-chain.ts";
import { chainsOf, EndpointVerdicts, type Verdicts } from "./endpoint-verdicts.ts";
import { type FilterChain, type Piece, withNeeds } from "./filter-chain.ts";
import type { FilterInput } from "./filter-input.ts";
import {
  type Loaded,
  type LoadingFacts,
  type LoadingStep,
  lingering,
  loadingStep,
} from "./filter-loading.ts";
import {
  type Direction,
  type DirectionTable,
  emptyTable,
  type FilterTable,
  type NameSelection,
  open,
  type PolicyRefusal,
  type SegmentTable,
  type Selection,
} from "./filter-table.ts";
import type { PolicyChain } from "./policy-chain.ts";
import { type Failures, policyFailure, withoutRefused } from "./refused-policies.ts";
import { Selections } from "./selections.ts";

export interface DesignFacts extends Pick<LoadingFacts, "loaded" | "isWhole" | "arriving" | "changes"> {
  /** The policies that the kernel does not accept. */
  readonly refused: ReadonlyMap<NetworkPolicy, FabricError>;
}

/** Without `table`, no network has a policy, and no pod of this node is restricted. */
export interface FilterDesign extends Loaded, Pick<LoadingStep, "waiting" | "unfinished"> {
  /** A further pass has work to do. */
  readonly isLoading: boolean;
  readonly failures: Failures;
}

/** The pieces that verdicts need. */
interface Needs {
  readonly roots: ReadonlySet<EndpointChain>;
  readonly chains: ReadonlyMap<string, FilterChain>;
  readonly selections: ReadonlySet<Selection>;
}

const fromNothing: DesignFacts = {
  loaded: undefined,
  isWhole: true,
  arriving: new Set(),
  changes: new Set(),
  refused: new Map(),
};

const withoutTable: FilterDesign = {
  table: undefined,
  verdicts: undefined,
  waiting: new Set(),
  unfinished: new Set(),
  isLoading: false,
  failures: new Map(),
};

export class FilterDesigner {
  readonly #selections = new Selections();
  #verdicts = new EndpointVerdicts(this.#selections);
  readonly #needs = new WeakMap<Verdicts, Needs>();
  #layouts = new WeakMap<Verdicts, FilterTable>();
  #desired: Verdicts | undefined;
  #portNumbers: ReadonlyMap<string, number> = new Map();
  #turn = 0;

  /** The numbers of the bridges' ports in the kernel's table, by name. */
  set portNumbers(numbers: ReadonlyMap<string, number>) {
    this.#portNumbers = numbers;
    this.#layouts = new WeakMap();
  }

  /** Whether a policy of the last design has a rule by name, or limits queries. */
  get usesDns(): boolean {
    return this.#verdicts.usesDns;
  }

  /** Returns the policies that the last design wanted, and that no endpoint has in the kernel. */
  missingPolicies(loaded: Loaded | undefined): readonly PolicyChain[] {
    const of = (verdicts: Verdicts | undefined) => (verdicts ? policiesOf(this.#needsOf(verdicts)) : []);
    const names = new Set(of(loaded?.verdicts).map(({ chain }) => chain.name));
    return of(this.#desired).filter(({ chain }) => !names.has(chain.name));
  }

  /** `taken`: numbers that mean something else in the kernel's table, and that no selection may get. */
  renumber(taken: ReadonlySet<number>): void {
    this.#selections.renumber(taken);
    this.#verdicts = new EndpointVerdicts(this.#selections);
  }

  design(input: FilterInput, facts = fromNothing): FilterDesign {
    const compiled = this.#verdicts.of(input);
    const isNew = compiled !== this.#desired;
    this.#desired = compiled;
    if (!compiled) return withoutTable;
    const { selections } = this.#needsOf(compiled);
    if (isNew) this.#selections.keepOnly(selections);
    // Also a selection that is not loaded yet is read in each pass, which keeps its subscription.
    const { members, unread } = this.#members(selections, input);
    const { loaded, refused, isWhole } = facts;
    const failureOf = (chain: PolicyChain) => {
      const cause = chain.selections.map((each) => unread.get(each)).find(Boolean);
      return cause ? policyFailure(chain, cause) : refused.get(chain.policy);
    };
    const { desired, failures } =
      refused.size + unread.size > 0
        ? withoutRefused(compiled, failureOf)
        : { desired: compiled, failures: withoutTable.failures };
    const { verdicts, spare, ...step } = loadingStep({
      ...facts,
      desired,
      turn: this.#turn++,
      sizeOf: (selection) => members.get(selection)?.size ?? 0,
    });
    const layout = this.#layouts.getOrInsertComputed(verdicts, () => this.#layout(verdicts));
    const needs = this.#needsOf(verdicts);
    const isNeeded = (each: Selection) => selections.has(each) || needs.selections.has(each);
    const extra = [...spare, ...(loaded && !isWhole ? lingering(loaded, isNeeded) : [])];
    const progress = { ...step, verdicts, failures, isLoading: verdicts !== desired || extra.length > 0 };
    if (verdicts === compiled && extra.length === 0) return { ...progress, table: { ...layout, members } };
    // The groups of former policies still need their members on this node.
    const policies = [...new Set([...input.policies, ...policiesOf(needs).map(({ policy }) => policy)])];
    const further = byKind([...needs.selections, ...extra]);
    const table = {
      ...layout,
      chains: new Map([...further.chains, ...layout.chains]),
      members: this.#members(further.selections, { ...input, policies }).members,
    };
    return { ...progress, table };
  }

  /** Returns a table that has these policies with their lists, and no endpoint. */
  trial(policies: readonly PolicyChain[]): FilterTable {
    const { chains, selections } = byKind(withNeeds(policies.map(({ chain }) => chain)));
    const members = selections
      .values()
      .map((each) => [each, new Set("values" in each ? each.values : [])] as const);
    return { ...emptyTable, chains, members: new Map(members) };
  }

  #members(selections: Iterable<Selection>, input: FilterInput) {
    const members = new Map<Selection, ReadonlySet<string>>();
    const unread = new Map<Selection, FabricError>();
    for (const selection of selections)
      try {
        members.set(selection, this.#selections.members(selection, input));
      } catch (error) {
        if (!isFabricError(error)) throw error;
        unread.set(selection, error);
      }
    return { members, unread };
  }

  #needsOf(verdicts: Verdicts): Needs {
    return this.#needs.getOrInsertComputed(verdicts, () => {
      const roots = new Set<EndpointChain>();
      for (const verdict of verdicts.all) for (const chain of chainsOf(verdict)) roots.add(chain);
      return { roots, ...byKind(withNeeds(roots)) };
    });
  }

  /** Returns the table without the members of its selections. */
  #layout(verdicts: Verdicts): FilterTable {
    const { roots, chains } = this.#needsOf(verdicts);
    const refusals = new Map<number, PolicyRefusal>();
    for (const { refusal } of roots) if (refusal) refusals.set(refusal.mark, refusal);
    const named = new Map<Ip, readonly NameSelection[]>();
    const resolvers = new Map<Ip, string>();
    for (const { endpoint, egress, resolver } of verdicts.all)
      for (const ip of endpoint.ips) {
        if (egress?.names.length) named.set(ip, egress.names);
        if (resolver) resolvers.set(ip, resolver.name);
      }
    const egress = directionTable("egress", verdicts);
    const ingress = directionTable("ingress", verdicts);
    const table = { ...emptyTable, egress, ingress, chains, refusals, named, resolvers };
    const isEnforcing = verdicts.hasEnforcedNetwork || roots.values().some(({ name }) => isRestricting(name));
    const segments = this.#segments(verdicts, isEnforcing);
    return segments.ports.length > 0 ? { ...table, segments } : table;
  }

  /** `isEnforcing`: the table would also exist without the policies in audit mode. */
  #segments({ all, networks, enforced, audited }: Verdicts, isEnforcing: boolean): SegmentTable {
    const taken = new Set(this.#portNumbers.values());
    let last = 0;
    const freeNumber = () => {
      do last++;
      while (taken.has(last));
      return last;
    };
    const present = new Set<string>();
    const ports = all.flatMap((verdict) => {
      const { network, pod, port: name, ips } = verdict.endpoint;
      if (name === undefined || ips.length === 0) return [];
      const egress = verdict.egress?.name ?? open;
      const ingress = verdict.ingress?.name ?? open;
      const isGuarded =
        (pod !== undefined && isEnforcing) || enforced.has(network) || [egress, ingress].some(isRestricting);
      if (!isGuarded && !pod && !audited.has(network)) return [];
      if (isGuarded) present.add(network);
      return [{ name, number: this.#portNumbers.get(name) ?? freeNumber(), ips, isGuarded, egress, ingress }];
    });
    this.#portNumbers = new Map(ports.map(({ name, number }) => [name, number]));
    return { ports, pools: networks.filter(({ name }) => present.has(name)).flatMap(({ pools }) => pools) };
  }
}

function directionTable(direction: Direction, { all, networks, guarded }: Verdicts): DirectionTable {
  const verdicts = new Map<Ip, string>();
  for (const { endpoint, [direction]: chain } of all)
    if (chain) for (const ip of endpoint.ips) verdicts.set(ip, chain.name);
  const pools = networks.flatMap((network) => (guarded[direction].has(network.name) ? network.pools : []));
  return { verdicts, guarded: new Set(pools) };
}

function policiesOf({ roots }: Needs): readonly PolicyChain[] {
  return [...new Set(roots.values().flatMap(({ policies }) => policies))];
}

function byKind(pieces: readonly Piece[]): Omit<Needs, "roots"> {
  const chains = new Map<string, FilterChain>();
  const selections = new Set<Selection>();
  for (const piece of pieces)
    if (piece.kind === "chain") chains.set(piece.name, piece);
    else selections.add(piece);
  return { chains, selections };
}
