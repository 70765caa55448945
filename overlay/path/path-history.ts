/** The current path to a node with its reason, and the previous ones. */

/** `silent`: no probe is answered. Packets stay on the last path, which works if only the other agent is stopped. */
export type PathKind = "direct" | "vxlan" | "wireguard" | "relay" | "silent";

export interface PathChoice {
  readonly way: PathKind;
  /** Name of the node that forwards the packets, if `way` is `relay`. */
  readonly relay?: string;
  readonly reason: string;
}

export interface DatedPath extends PathChoice {
  /** Wall time. */
  readonly sinceMs: number;
}

export interface PathWithHistory extends DatedPath {
  /** Previous paths, the latest first. */
  readonly history: readonly DatedPath[];
}

/** Maximum number of previous paths per node. */
export const pathHistoryMax = 8;

/** Returns `last` itself unless the kind of path or the relay differs, so a path keeps the reason for which it was chosen. */
export function recordPath(
  last: PathWithHistory | undefined,
  choice: PathChoice,
  wallMs: number,
): PathWithHistory {
  if (!last) return { ...choice, sinceMs: wallMs, history: [] };
  if (last.way === choice.way && last.relay === choice.relay) return last;
  const { history, ...previous } = last;
  return { ...choice, sinceMs: wallMs, history: [previous, ...history].slice(0, pathHistoryMax) };
}
