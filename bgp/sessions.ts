/** The state of BGP sessions, read from BIRD's answer to `show protocols all`. Pure. */

import type { Family } from "../base/addr/index.ts";
import { bgpLimits } from "./limits.ts";
import type { Peering } from "./peering.ts";

export interface BgpSession {
  readonly peer: string;
  readonly address: string;
  readonly as: number;
  readonly isEstablished: boolean;
  /** BIRD's name of the state, for example `Established` or `Connect`. The status adds `Stalled`. */
  readonly state: string;
  /** Wall clock of the last change of state. */
  readonly sinceMs: number;
  /** The result of the latest attempt, or the reason why the session ended. Absent while an attempt awaits its answer. */
  readonly lastError?: string;
  /** True if the peer has `--bfd`, and BFD is not up although the session has been established for a while. */
  readonly lacksBfd?: true;
  /** The hold time on which both sides agreed. */
  readonly holdTimeSeconds?: number;
  /** This node's address in an established session. */
  readonly source?: string;
  /** The families on which both sides agreed, with the routes announced to the peer and those accepted from it. */
  readonly families: readonly {
    readonly family: Family;
    readonly announced: number;
    readonly learned: number;
    /** Absent if the node has no address to offer, so that the peer gets no route of this family. */
    readonly nextHop?: string;
  }[];
}

export const bgpPort = 179;

/** BIRD could not listen on `bgpPort`. It then disables the session and never tries again. */
const noPort = "No listening socket";

export function lacksPort({ isEstablished, lastError = "" }: BgpSession): boolean {
  return !isEstablished && lastError.includes(noPort);
}

/** Returns true if the peer gets this node's routes of the family. */
export function carries({ isEstablished, families }: BgpSession, family: Family): boolean {
  return isEstablished && families.some((each) => each.family === family && each.nextHop !== undefined);
}

/** States in which BIRD waits for the peer. BIRD still shows the error of an earlier attempt then, however old it is. */
const awaitingStates: ReadonlySet<string> = new Set(["Connect", "OpenSent", "OpenConfirm"]);

/** Returns BIRD's names of those sessions, from its short answer to `show protocols`. */
export function sessionsWithoutPort(lines: readonly string[]): readonly string[] {
  return lines.filter((line) => line.includes(noPort)).flatMap((line) => protocolHead.exec(line)?.[1] ?? []);
}

/** Name, kind, table, state and time of a protocol: `tor1  BGP  ---  up  1797617377  Established`. */
const protocolHead = /^(\S+) +\S+ +\S+ +(?:up|down|start|stop|flush) +\d+/;

/** Returns one entry per peering. BIRD must report times as seconds since 1970. */
export function readSessions(lines: readonly string[], peerings: readonly Peering[]): readonly BgpSession[] {
  const blocks = new Map<string, string[]>();
  let block: string[] = [];
  for (const line of lines) {
    const [, id] = protocolHead.exec(line) ?? [];
    if (id !== undefined) {
      block = [];
      blocks.set(id, block);
    }
    block.push(line);
  }
  return peerings.map((peering) => sessionOf(peering, blocks.get(peering.id) ?? []));
}

/** Marks the sessions that run without the BFD of their peering. `lines` are the answer to `show bfd sessions`. */
export function withBfd(
  sessions: readonly BgpSession[],
  peerings: readonly Peering[],
  lines: readonly string[],
  nowMs: number,
): readonly BgpSession[] {
  const up = new Set(lines.flatMap((line) => /^(\S+) +\S+ +Up /.exec(line)?.[1] ?? []));
  return sessions.map((session, at) => {
    const isDue =
      peerings[at]?.bfd && session.isEstablished && nowMs - session.sinceMs > bgpLimits.bfdStartMs;
    return isDue && !up.has(session.address) ? { ...session, lacksBfd: true } : session;
  });
}

function sessionOf({ name, address, as }: Peering, [head = "", ...details]: readonly string[]): BgpSession {
  const [, since = "0"] = /^\S+ +BGP +\S+ +\S+ +(\d+)/.exec(head) ?? [];
  const state = detail(details, "BGP state") ?? "Idle";
  const lastError = awaitingStates.has(state) ? undefined : detail(details, "Last error");
  const holdTime = detail(details, "Hold timer")?.split("/")[1];
  const source = detail(details, "Source address");
  const channels = details
    .join("\n")
    .split(/^ *Channel ipv/m)
    .slice(1);
  const families = channels.flatMap((text) => {
    const [, learned, announced] = /^ *Routes: +(\d+) imported,.*? (\d+) exported/m.exec(text) ?? [];
    if (learned === undefined) return [];
    const hops = detail(text.split("\n"), "BGP Next hop")?.split(" ") ?? [];
    const nextHop = hops.find((hop) => hop !== "::" && hop !== "0.0.0.0");
    const family: Family = text.startsWith("4") ? 4 : 6;
    return [{ family, announced: Number(announced), learned: Number(learned), ...(nextHop && { nextHop }) }];
  });
  return {
    peer: name,
    address,
    as,
    state,
    families,
    isEstablished: state === "Established",
    sinceMs: Number(since) * 1000,
    ...(lastError !== undefined && { lastError }),
    ...(holdTime !== undefined && { holdTimeSeconds: Number(holdTime) }),
    ...(source !== undefined && { source }),
  };
}

function detail(lines: readonly string[], name: string): string | undefined {
  const line = lines.find((each) => each.trimStart().startsWith(`${name}:`));
  return line?.slice(line.indexOf(":") + 1).trim();
}
