/** The state of BGP sessions, read from BIRD's answer to `show protocols all`. Pure. */
import type { Family } from "../base/addr/index.ts";
import type { Peering } from "./peering.ts";

export interface BgpSession {
  readonly peer: string;
  readonly address: string;
  readonly as: number;
  readonly isEstablished: boolean;
  /** BIRD's name of the state, for example `Established` or `Connect`. */
  readonly state: string;
  /** Wall clock of the last change of state. */
  readonly sinceMs: number;
  readonly lastError?: string;
  /** Routes that are announced to the peer, and those accepted from it. */
  readonly families: readonly {
    readonly family: Family;
    readonly announced: number;
    readonly learned: number;
  }[];
}

export const bgpPort = 179;

/** BIRD could not listen on `bgpPort`. It then disables the session and never tries again. */
const noPort = "No listening socket";

export function lacksPort({ isEstablished, lastError = "" }: BgpSession): boolean {
  return !isEstablished && lastError.includes(noPort);
}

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

function sessionOf({ name, address, as }: Peering, [head = "", ...details]: readonly string[]): BgpSession {
  const [, since = "0"] = /^\S+ +BGP +\S+ +\S+ +(\d+)/.exec(head) ?? [];
  const state = detail(details, "BGP state") ?? "Idle";
  const lastError = detail(details, "Last error");
  const families: BgpSession["families"][number][] = [];
  let family: Family | undefined;
  for (const line of details) {
    const [, channel] = /^ *Channel ipv([46])/.exec(line) ?? [];
    if (channel !== undefined) family = channel === "4" ? 4 : 6;
    const [, learned, announced] = /^ *Routes: +(\d+) imported,.*? (\d+) exported/.exec(line) ?? [];
    if (family && learned !== undefined)
      families.push({ family, announced: Number(announced), learned: Number(learned) });
  }
  return {
    peer: name,
    address,
    as,
    state,
    families,
    isEstablished: state === "Established",
    sinceMs: Number(since) * 1000,
    ...(lastError !== undefined && { lastError }),
  };
}

function detail(lines: readonly string[], name: string): string | undefined {
  const line = lines.find((each) => each.trimStart().startsWith(`${name}:`));
  return line?.slice(line.indexOf(":") + 1).trim();
}
