/**
 * The ports on which every place listens. Each round has UDP ports of its own, so that a limit or a quota can have a fresh
 * rule per round without a change to the firewall.
 */
export const roundsMax = 5;
export const tcpPort = 7000;
/** No rule touches it, so it shows whether the cache serves a route. */
export const freePort = 7001;

/** Rules that judge each packet act on `mixed`. Rules that treat a whole flow alike act on `whole`, and so hide no others. */
export const udpPorts = { mixed: 7010, whole: 7020 } as const;
export type UdpKind = keyof typeof udpPorts;

/** The node forwards a port plus this number to the container `web`, or to the guest. */
export const publishedOffset = 100;
export const guestOffset = 200;

export const rounds = Array.from({ length: roundsMax }, (_, round) => round);

export const forwardedPorts = [
  { protocol: "tcp", port: tcpPort },
  { protocol: "udp", port: freePort },
  ...Object.values(udpPorts).flatMap((first) =>
    rounds.map((round) => ({ protocol: "udp", port: first + round })),
  ),
];

/** Returns the ranges that the destination port of a kind of datagram has before and after its translation. */
export function portRanges(kind: UdpKind, round?: number): (readonly [first: number, last: number])[] {
  return [0, publishedOffset, guestOffset].map((offset) => [
    udpPorts[kind] + offset + (round ?? 0),
    udpPorts[kind] + offset + (round ?? roundsMax - 1),
  ]);
}
