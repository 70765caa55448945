/** The chains, sets and maps of a node's policies (filter-table.ts), as their keeper takes them. Pure. */
import { cidrFamily, type Family } from "../../../base/addr/index.ts";
import {
  baseChain,
  type Chain,
  containerProbeMarks,
  type Elements,
  families,
  gateway4,
  hostPrefix,
  type NamedSet,
  namedSet,
  oneGroup,
  probePorts,
  refusalChainsText,
  refusalRecording,
  refuseText,
  type Table,
} from "../../../overlay/index.ts";
import { declared } from "../declared.ts";
import { auditRecording } from "./audit-recording.ts";
import { EndpointSets } from "./endpoint-sets.ts";
import { type Direction, directions, type FilterTable, type Selected } from "./filter-table.ts";
import { segmentParts, segmentRules } from "./segment-parts.ts";

/** The side of the endpoint that a direction decides about, its link, and the priority of its base chain. */
const sides = { egress: ["saddr", "iifname", 0], ingress: ["daddr", "oifname", 1] } as const;
/** The base chain on `input`, and the name of its maps. */
const resolvers = "resolvers";

/**
 * @param learned the elements of the sets `names4` and `names6`, with their timeouts, for a table that is new or taken over
 * @param endpointSets those of the previous table, so that only changed endpoints cost work
 */
export function filterTables(
  table: FilterTable | undefined,
  learned: readonly string[] = [],
  endpointSets = new EndpointSets(),
): readonly Table[] {
  if (!table) return [];
  const { packets, frames } = declared.tables;
  const segments = table.segments && segmentParts(table.segments);
  const audited: number[] = [];
  for (const [mark, { isAudit }] of table.refusals) if (isAudit) audited.push(mark);
  const parts = [
    ...refusalChainsText,
    ...families.flatMap((family) => setsOf(table, learned, family)),
    namedSet("numbers", "inet_service . mark", memberGroups(table, "numbers", 4), "first"),
    ...endpointSets.of(table),
    ...table.chains.values(),
    ...directions.map((direction) => directionChain(direction, segments !== undefined)),
    // It exists only while it is needed, because every packet to the node passes it.
    ...(table.resolvers.size > 0 ? [resolverChain] : []),
    ...(segments?.packets ?? []),
  ];
  return [
    { ...packets, parts, recording: [...refusalRecording, ...auditRecording(audited)] },
    ...(segments ? [{ ...frames, parts: segments.frames, recording: refusalRecording }] : []),
  ];
}

function setsOf(
  table: FilterTable,
  learned: readonly string[],
  { family, type }: (typeof families)[number],
): readonly NamedSet[] {
  const names = oneGroup(learned.filter((element) => isOfFamily(element, family)));
  return [
    namedSet(`peers${family}`, `${type} . mark`, memberGroups(table, "peers", family), "first"),
    namedSet(
      `ports${family}`,
      `${type} . inet_service . mark`,
      memberGroups(table, "ports", family),
      "first",
    ),
    namedSet(`ranges${family}`, `${type} . mark`, memberGroups(table, "ranges", family), "first"),
    namedSet(`names${family}`, `${type} . ${type} . mark; flags timeout`, names, "first"),
    ...directions.map((direction) => {
      const pools = oneGroup(table[direction].guarded.values().filter((pool) => cidrFamily(pool) === family));
      return namedSet(`${direction}_closed${family}`, `${type}; flags interval`, pools, "last");
    }),
  ];
}

/** By the members of a selection, which are the same object until they change (selections.ts). */
const knownGroups = {
  4: new WeakMap<object, Map<string, string>>(),
  6: new WeakMap<object, Map<string, string>>(),
};

/** Port numbers count as IPv4. */
function memberGroups(
  table: FilterTable,
  wanted: Selected["kind"],
  family: Family,
): ReadonlyMap<number, Elements> {
  const groups = new Map<number, Elements>();
  for (const [{ kind, number }, members] of table.members) {
    if (kind !== wanted) continue;
    let group = knownGroups[family].get(members);
    if (!group) {
      group = new Map();
      for (const member of members) if (isOfFamily(member, family)) group.set(`${member} . ${number}`, "");
      knownGroups[family].set(members, group);
    }
    groups.set(number, group);
  }
  return groups;
}

function isOfFamily(element: string, family: Family): boolean {
  return element.includes(":") === (family === 6);
}

/** While the node's table is missing, its probes have no tag. They must not count as refused packets of a container. */
const untaggedProbeRules = [
  `iifname "${containerProbeMarks.link}" drop`,
  `tcp sport ${probePorts.sourcePort} tcp dport ${probePorts.port} tcp window ${containerProbeMarks.inboundWindow} drop`,
];

function directionChain(name: Direction, hasSegments: boolean): Chain {
  const [side, link, priority] = sides[name];
  const { first = [], last = [] } = hasSegments ? segmentRules(name) : {};
  return baseChain({ name, hook: "forward", priority }, [
    ...first,
    "ct state established,related accept",
    // The node's table drops these probes before they reach a container (nft/container-probes.ts).
    `meta priority ${containerProbeMarks.tag} accept`,
    ...(name === "egress" ? untaggedProbeRules : []),
    ...families.map(({ family, ip }) => `${ip} saddr . ${ip} daddr @self${family} accept`),
    ...families.map(({ family, ip }) => `${ip} ${side} vmap @${name}${family}`),
    ...families.map(
      ({ family, ip }) =>
        `${link} "${hostPrefix}*" ${ip} ${side} @${name}_closed${family} ${refuseText("unlabelled")}`,
    ),
    ...last,
  ]);
}

const resolverChain = baseChain({ name: resolvers, hook: "input", priority: 0 }, [
  "ct state established,related accept",
  `ip daddr ${gateway4} accept`,
  ...families.flatMap(({ family, ip }) =>
    ["udp", "tcp"].map((protocol) => `${protocol} dport 53 ${ip} saddr vmap @${resolvers}${family}`),
  ),
]);
