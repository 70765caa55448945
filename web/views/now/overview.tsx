/** One figure per part of the fabric. A part that nobody observed never looks healthy. */
import type { FabricStatus, ProblemKind } from "../../../api/index.ts";
import { count, formatNumber } from "../../../base/text/index.ts";
import { href } from "../../frame/route.ts";
import { State } from "../../widgets/text.tsx";
import { percentOf } from "../networks.tsx";

interface Figure {
  readonly title: string;
  readonly link: string;
  readonly kinds: readonly ProblemKind[];
  /** Absent if there is nothing to count. */
  readonly value: string | undefined;
  readonly unit: string;
  /** Number of entries whose state is unknown. */
  readonly unobserved?: number;
  /** Set if another figure shows the cause. */
  readonly isAffected?: boolean;
}

function share(good: number, all: number): string | undefined {
  return all === 0 ? undefined : `${formatNumber(good)} of ${formatNumber(all)}`;
}

function figuresOf({
  servers,
  store,
  nodes,
  paths,
  checks,
  pools,
  bgp,
  links,
}: FabricStatus): readonly Figure[] {
  const having = (list: readonly { state: string }[], ...states: readonly string[]) =>
    share(list.filter(({ state }) => states.includes(state)).length, list.length);
  const unseen = (list: readonly { state: string }[]) =>
    list.filter(({ state }) => state === "unobserved").length;
  const degraded = nodes.filter(({ state }) => state === "degraded").length;
  const has = (list: readonly { state: string }[], ...states: readonly string[]) =>
    list.some(({ state }) => states.includes(state));
  // Addresses in quarantine fill a pool too.
  const fullest = Math.max(
    ...pools.map(({ free, size }) => Number(BigInt(size) - BigInt(free)) / Number(size)),
  );
  const optional: readonly Figure[] = [
    {
      title: "BGP sessions",
      link: href("nodes"),
      kinds: ["bgp"],
      value: share(bgp.established, bgp.sessions),
      unit: "established",
    },
    {
      title: "Links",
      link: href("datacenters"),
      kinds: ["link"],
      value: having(links, "connected"),
      unit: "connected",
    },
  ];
  return [
    {
      title: "Servers",
      link: href("nodes"),
      kinds: ["server"],
      value: having(servers, "present"),
      unit: "present",
      unobserved: unseen(servers),
      isAffected: has(servers, "missing"),
    },
    {
      title: "Store",
      link: href("nodes"),
      kinds: ["store"],
      value: store.state === "unobserved" ? undefined : (having(store.members, "answering") ?? store.engine),
      unit: store.members.length > 0 ? `${store.engine} members` : store.state,
      isAffected: store.state === "degraded" || has(store.members, "silent", "leaderless"),
    },
    {
      title: "Nodes",
      link: href("nodes"),
      kinds: ["node", "component", "names"],
      value: having(
        nodes.filter(({ state }) => state !== "away"),
        "ok",
        "degraded",
        "maintenance",
      ),
      unit: degraded > 0 ? `up, ${formatNumber(degraded)} degraded` : "up",
      unobserved: unseen(nodes),
      isAffected: has(nodes, "degraded", "down"),
    },
    {
      title: "Paths",
      link: href("nodes"),
      kinds: ["path", "mtu"],
      value: share(Math.max(0, paths.probed - paths.failingCount), paths.probed),
      unit: paths.unprobed > 0 ? `work, ${formatNumber(paths.unprobed)} not probed` : "work",
      isAffected: paths.failingCount > 0,
    },
    {
      title: "Checks",
      link: href("services", "", checks.failingCount > 0 ? { show: "failing" } : {}),
      kinds: ["check"],
      value: checks.total === 0 ? undefined : formatNumber(checks.failingCount),
      unit: `failing of ${formatNumber(checks.total)}`,
    },
    {
      title: "Fullest pool",
      link: href("networks"),
      kinds: ["pool"],
      value: pools.length === 0 ? undefined : percentOf(fullest),
      unit: `of ${count(pools.length, "pool")}`,
    },
    ...optional.filter(({ value }) => value !== undefined),
  ];
}

/** The subjects of the section "Not observed" name kinds of facts. Without its store, a server observes nothing else. */
function isUnobserved({ store, unobserved }: FabricStatus, [kind]: Figure["kinds"]): boolean {
  if (store.state === "lost") return kind !== "store";
  return unobserved.some(({ subject }) => new RegExp(`\\b${kind}s?\\b`).test(subject));
}

export function Overview({ status }: { status: FabricStatus }) {
  return (
    <div class="figures">
      {figuresOf(status).map(({ title, link, kinds, value, unit, unobserved = 0, isAffected }) => {
        const isBroken = kinds.some((kind) => status.problemCounts[kind]);
        const isUnseen = isUnobserved(status, kinds);
        const unbroken =
          value === undefined || unobserved > 0 || isUnseen ? "unknown" : isAffected ? "warning" : "ok";
        return (
          <a key={title} href={link}>
            <State is={isBroken ? "failed" : unbroken}>{title}</State>
            <strong>{value ?? "–"}</strong>
            <span class="muted">
              {value === undefined ? "none seen" : unit}
              {unobserved > 0 && `, ${formatNumber(unobserved)} unknown`}
              {isUnseen && unobserved === 0 && value !== undefined && ", not all observed"}
            </span>
          </a>
        );
      })}
    </div>
  );
}
