/** A chain of the filter with all that it needs. Chains share their needs, so each piece is in the kernel once. */
import { hash } from "node:crypto";
import { type Chain, regularChain } from "../../../overlay/index.ts";
import type { Selection } from "./filter-table.ts";
import { filterLimits } from "./limits.ts";

export type Piece = FilterChain | Selection;

export interface FilterChain extends Chain {
  /** The chains to which its rules jump, and the selections that they look up. */
  readonly needs: readonly Piece[];
}

/** A rule, or a part of one. */
export interface Clause {
  readonly text: string;
  readonly needs?: readonly Piece[];
}

export function filterChain(name: string, rules: readonly Clause[]): FilterChain {
  const texts = rules.map(({ text }) => text);
  return { ...regularChain(name, texts), needs: rules.flatMap(({ needs = [] }) => needs) };
}

/** Names a chain by a hash of its meaning, so that two chains of one name are interchangeable. */
export function hashedChain(prefix: string, rules: readonly Clause[], salt = ""): FilterChain {
  const chain = filterChain("", rules);
  const selected = chain.needs.map((piece) => (piece.kind === "chain" ? "" : piece.id));
  const digest = hash("sha256", [salt, ...chain.rules, ...selected].join("\n"));
  return { ...chain, name: `${prefix}${digest.slice(0, 16)}` };
}

export function jumpTo(chain: FilterChain): Clause {
  return { text: `jump ${chain.name}`, needs: [chain] };
}

/** Divides a list so that each part is loaded in one step (filter-loading.ts). */
export function inSlices<T>(items: readonly T[], weight = 1): readonly (readonly T[])[] {
  const size = filterLimits.filterSliceElements / weight;
  return Array.from({ length: Math.ceil(items.length / size) }, (_, i) =>
    items.slice(i * size, (i + 1) * size),
  );
}

/** Returns these pieces and all that they need, each once and after its needs. It does not look behind a known piece. */
export function withNeeds(roots: Iterable<Piece>, isKnown?: (piece: Piece) => boolean): readonly Piece[] {
  const found = new Map<string | number, Piece>();
  const visit = (piece: Piece) => {
    const key = piece.kind === "chain" ? piece.name : piece.number;
    if (found.has(key) || isKnown?.(piece)) return;
    if (piece.kind === "chain") for (const need of piece.needs) visit(need);
    found.set(key, piece);
  };
  for (const root of roots) visit(root);
  return [...found.values()];
}
