/**
 * Turns source-table.ts into nftables chains: per stage one chain for each kind of incoming link, and rules that choose
 * among them. Each rule has the name of its row as its comment, and counts the packets that it drops.
 *
 * Cost: one route look-up for a packet that arrives, and in IPv6 one more if it goes from another host to a container.
 */
import { bridgeOf } from "../backends/index.ts";
import { hostPrefix, vxlanDevice } from "../entry/ownership.ts";
import { refuse } from "./refusals.ts";
import { type SourceInput, type SourceScope, type Stage, sourceScopes } from "./source-scope.ts";
import { isNoTunnel, sourceShortcuts } from "./source-shortcuts.ts";
import { type IngressPath, type SourceRow, sourceTable } from "./source-table.ts";
import { type Alternatives, both } from "./source-terms.ts";
import {
  chain,
  counter,
  link,
  type NftObject,
  pass,
  place,
  plainChain,
  rule,
  tunnelLinks,
} from "./syntax.ts";
import { flushGuardRules } from "./tenant-floor.ts";

const chainPrefixes: Readonly<Record<Stage, string>> = {
  raw: "antispoof",
  translated: "sources",
  input: "sources_input",
  opening: "sources_opening",
  forward: "sources_forward",
};

/** Priorities by name in nft(8): raw, and after dstnat. hooks.ts calls the other stages. */
const preroutingStages = [
  ["raw", -300],
  ["translated", -90],
] as const;

/** The first kind that matches takes the packet. */
const linkKinds: readonly { name: string; paths: readonly IngressPath[]; isOfKind: NftObject }[] = [
  {
    name: "containers",
    paths: ["container link", "bridge"],
    isOfKind: link("iifname", "==", `${hostPrefix}*`),
  },
  { name: "tunnels", paths: ["VXLAN", "WireGuard"], isOfKind: link("iifname", "==", tunnelLinks) },
  { name: "underlay", paths: ["underlay", "BGP", "published port"], isOfKind: link("iifname", "!=", "lo") },
];

/** Takes the matching packets of other hosts to a chain of its own. They meet the rows of the stage before its `rules`. */
export interface Detour {
  readonly stage: Stage;
  readonly name: string;
  readonly matches: readonly NftObject[];
  readonly rules: readonly (readonly unknown[])[];
}

/** The chain for one kind of link in one stage. */
interface Branch {
  readonly target: string;
  readonly isOfKind: NftObject;
  readonly rules: readonly NftObject[];
}

export interface StageRules {
  readonly chains: readonly NftObject[];
  /** Returns the rules that end `inChain` by going to the chain of the packet's link. */
  dispatch(inChain: string): NftObject[];
}

const statements: Readonly<Record<SourceRow["verdict"], (row: string) => readonly unknown[]>> = {
  pass: () => [pass],
  "pass untracked": () => [{ notrack: null }, pass],
  drop: (row) => refuse(`source:${row}`),
  refuse: () => [counter, { reject: null }],
};

export function preroutingChains(input: SourceInput, detours: readonly Detour[]): NftObject[] {
  return preroutingStages.flatMap(([stage, priority]) => {
    const name = chainPrefixes[stage];
    const ofStage = detours.filter((detour) => detour.stage === stage);
    const { chains, dispatch } = sourceRules(stage, input, ofStage);
    const marking = stage === "translated" ? flushGuardRules(name, input) : [];
    return [chain(name, "filter", "prerouting", priority), ...chains, ...marking, ...dispatch(name)];
  });
}

export function sourceRules(stage: Stage, input: SourceInput, detours: readonly Detour[] = []): StageRules {
  const scopes = sourceScopes(input, stage);
  const branches = linkKinds.map(({ name, paths, isOfKind }): Branch => {
    const target = `${chainPrefixes[stage]}_${name}`;
    const rows = sourceTable.filter(
      (row) => row.stages.includes(stage) && row.paths.some((path) => paths.includes(path)),
    );
    const rules = rows.flatMap((row) =>
      distinct(matchesOf(row, paths, scopes, input)).map((matches) => ({
        rule: {
          ...place,
          chain: target,
          comment: row.name,
          expr: [...matches, ...statements[row.verdict](row.name)],
        },
      })),
    );
    return { target, isOfKind, rules };
  });
  const used = branches.slice(0, branches.findLastIndex(({ rules }) => rules.length > 0) + 1);
  const chains = [
    ...used.flatMap(({ target, rules }) => (rules.length === 0 ? [] : [plainChain(target), ...rules])),
    ...detours.flatMap((detour) => detourChain(detour, used.slice(1))),
  ];
  const dispatch = (inChain: string) => {
    const byLink = used.map(({ target, isOfKind, rules }) =>
      rule(inChain, isOfKind, rules.length === 0 ? pass : { goto: { target } }),
    );
    const byDetour = detours.map(({ name, matches }) =>
      rule(inChain, ...matches, { goto: { target: name } }),
    );
    const shortcuts = sourceShortcuts(scopes).map((matches) => rule(inChain, ...matches, pass));
    return [...shortcuts, ...byLink.toSpliced(1, 0, ...byDetour)];
  };
  return { chains, dispatch };
}

function detourChain({ name, rules }: Detour, branches: readonly Branch[]): NftObject[] {
  const checks = branches.flatMap(({ target, isOfKind, rules: rows }, index) =>
    rows.length === 0 ? [] : [rule(name, ...(index > 0 ? [isNoTunnel] : []), isOfKind, { jump: { target } })],
  );
  return [plainChain(name), ...checks, ...rules.map((each) => rule(name, ...each))];
}

/** A row for only one of the `paths` of its chain names its link. The rows of a bridge leave no packet to later ones. */
function matchesOf(
  row: SourceRow,
  paths: readonly IngressPath[],
  scopes: readonly SourceScope[],
  { networks }: SourceInput,
): Alternatives {
  const [first, second] = row.to.isEarly ? [row.to, row.from] : [row.from, row.to];
  const ends = (scope: SourceScope) => both(first.matches(scope), second.matches(scope));
  const on = (name: string, matches: Alternatives) => both([[link("iifname", "==", name)]], matches);
  const own = row.paths.filter((path) => paths.includes(path)).join();
  if (own === "VXLAN") return on(vxlanDevice, scopes.flatMap(ends));
  if (own !== "bridge") return scopes.flatMap(ends);
  return networks.flatMap((network) => {
    const bridge = bridgeOf(network);
    if (bridge === undefined) return [];
    const segment = { bridge, pools: network.pools };
    return scopes.flatMap((scope) => on(bridge, ends({ ...scope, segment })));
  });
}

/** Matches without an address are the same for both families. */
function distinct(alternatives: Alternatives): Alternatives {
  return [...new Map(alternatives.map((matches) => [JSON.stringify(matches), matches])).values()];
}
