/**
 * Compiles one direction of a policy to a chain of accepting rules. Its size is the sum of the policy's peers and ports, and
 * never their product: the peers of a larger rule jump to one chain that has its ports.
 *
 * Each selector and each named port is a selection that all rules share. A named port is a lookup of the destination's
 * address and port, so a chain does not depend on the pods that use it.
 */
import { hash } from "node:crypto";
import { cidrFamily } from "../../../base/addr/index.ts";
import { families, quoted } from "../../../overlay/index.ts";
import {
  hasMembers,
  isSelectorPeer,
  type NetworkPolicy,
  type PeerGroup,
  type PolicyRule,
  patternsOfRule,
  peerGroup,
  selectsNetwork,
} from "../../../policy/index.ts";
import { type Clause, type FilterChain, hashedChain, inSlices, jumpTo } from "./filter-chain.ts";
import type { PolicyNetwork } from "./filter-input.ts";
import type { Direction, Selected, Selection } from "./filter-table.ts";
import { ruleWeight } from "./limits.ts";
import {
  type Block,
  type LookUp,
  type Match,
  portMatches,
  type RangeMatch,
  rangeMatches,
  separateRulesMax,
} from "./listed-values.ts";
import { chosenNetworks } from "./selections.ts";

export interface PolicyChain {
  readonly policy: NetworkPolicy;
  /** `SCOPE/NAME` of the policy. */
  readonly key: string;
  /** Hex digits that stay the same when the policy changes. */
  readonly keyHash: string;
  readonly chain: FilterChain;
  /** Also those of the chains that it needs. */
  readonly selections: readonly Selection[];
}

interface RuleMatches {
  /** Alternatives. */
  readonly peers: readonly Match[];
  /** Further alternatives. Each list needs a chain of its own. */
  readonly lists: readonly (readonly RangeMatch[])[];
  /** Alternatives. */
  readonly ports: readonly Match[];
}

/** nft(8) accepts comments of up to 128 bytes. */
const commentMax = 120;
/** Up to so many pairs of a peer and a port get a rule each, which saves a chain. */
const pairsMax = 12;
const blocksOf = new WeakMap<PolicyRule, readonly Block[]>();
const everyPacket: readonly Match[] = [{ text: "" }];

export function policyChain(
  policy: NetworkPolicy,
  direction: Direction,
  networks: readonly PolicyNetwork[],
  selectionOf: (selected: Selected) => Selection,
): PolicyChain {
  const key = `${policy.network}/${policy.name}`;
  const accept = { text: `accept comment ${quoted(key.slice(0, commentMax))}` };
  const selections = new Set<Selection>();
  /** nft has no constants in the key of a lookup. `meta mark & 0 | N` is N for every packet, and changes no mark. */
  const lookUp: LookUp = (selected, fields, set) => {
    const selection = selectionOf(selected);
    selections.add(selection);
    return { text: `${fields} . meta mark & 0 | ${selection.number} @${set}`, needs: [selection] };
  };
  const matchesOf = matcher(policy.network, direction, networks, lookUp);
  const rules = (policy[direction] ?? []).flatMap((rule) => rulesOf(matchesOf(rule), accept));
  const slices = inSlices(rules, ruleWeight);
  const own = slices.length > 1 ? slices.map((slice) => jumpTo(hashedChain("s", slice))) : rules;
  const chain = hashedChain("p", own, `${key} ${direction}`);
  return { policy, key, keyHash: hash("sha256", key), chain, selections: [...selections] };
}

function rulesOf({ peers, lists, ports }: RuleMatches, accept: Clause): readonly Clause[] {
  const places = lists.reduce((sum, { length }) => sum + length, peers.length);
  const accepting = ports.map((port) => ({ ...port, ...joined(port, accept) }));
  const isSmall = places === 1 || ports.length === 1 || places * ports.length <= pairsMax;
  const endings: readonly Match[] = isSmall ? accepting : [jumpTo(hashedChain("q", accepting))];
  const admit = (peer: Match) =>
    endings
      .filter(({ family }) => !family || !peer.family || family === peer.family)
      .map((ending) => joined(peer, ending));
  const decide = (range: RangeMatch) => (range.isAllowed ? admit(range) : joined(range, { text: "return" }));
  return [...peers.flatMap(admit), ...lists.map((list) => jumpTo(hashedChain("r", list.flatMap(decide))))];
}

function joined(first: Clause, second: Clause): Clause {
  return { text: `${first.text} ${second.text}`, needs: [...(first.needs ?? []), ...(second.needs ?? [])] };
}

function matcher(
  scope: string,
  direction: Direction,
  networks: readonly PolicyNetwork[],
  lookUp: LookUp,
): (rule: PolicyRule) => RuleMatches {
  const side = direction === "ingress" ? "saddr" : "daddr";
  const used = families.filter(({ family }) =>
    networks.some(({ pools }) => pools.some((pool) => cidrFamily(pool) === family)),
  );
  const perFamily = (selected: Selected, fields: (ip: string) => string): readonly Match[] =>
    used.map(({ family, ip }) => ({ family, ...lookUp(selected, fields(ip), `${selected.kind}${family}`) }));
  const ofGroup = (group: PeerGroup) =>
    perFamily({ kind: "peers", group, networks: chosenNetworks(group, networks) }, (ip) => `${ip} ${side}`);
  return (rule) => {
    const groups = new Map<string, PeerGroup>();
    const whole = new Set<PolicyNetwork>();
    for (const peer of rule.peers.filter(isSelectorPeer))
      if (hasMembers(peer)) {
        const group = peerGroup(scope, peer);
        groups.set(group.id, group);
      } else if (peer.kind === "endpoints")
        for (const network of networks) if (selectsNetwork(scope, peer, network)) whole.add(network);
    // Pools are a list of their own, so that all rules with the same networks share their elements.
    const pools = [...whole].flatMap((network) => network.pools.map((cidr) => ({ cidr, except: [] })));
    const blocks = blocksOf.getOrInsertComputed(rule, () =>
      rule.peers.filter((peer) => peer.kind === "block"),
    );
    const ranges = [blocks, pools].map((each) => rangeMatches(each, side, lookUp));
    const patterns = [...new Set(patternsOfRule(rule))].sort();
    const peers = [
      ...ranges.filter(isShort).flat(),
      ...[...groups.values()].flatMap(ofGroup),
      ...(patterns.length > 0
        ? perFamily({ kind: "names", patterns }, (ip) => `${ip} saddr . ${ip} daddr`)
        : []),
    ];
    const numbered = rule.ports.filter((port) => "first" in port);
    const named = rule.ports
      .filter((port) => "name" in port)
      .flatMap((port) =>
        perFamily({ kind: "ports", port, direction }, (ip) => `${ip} daddr . ${port.protocol} dport`),
      );
    return {
      peers: rule.peers.length === 0 ? everyPacket : peers,
      lists: ranges.filter((list) => !isShort(list)),
      ports: rule.ports.length === 0 ? everyPacket : [...portMatches(numbered, lookUp), ...named],
    };
  };
}

function isShort(list: readonly RangeMatch[]): boolean {
  return list.length <= separateRulesMax && list.every(({ isAllowed }) => isAllowed);
}
