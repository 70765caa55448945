/**
 * Next hops for the family in which a session itself does not run, such as IPv6 routes in a session over IPv4. Pure.
 *
 * BIRD takes an address of the session's link when the session comes up, and keeps that choice (`bgp_channel_start` in
 * proto/bgp/bgp.c). So it misses an address that comes later, as with SLAAC or DHCP, and goes on announcing one that has
 * gone. Its choice stays in use while it is valid, because only BIRD itself adds the link-local address (RFC 2545).
 */
import { familyOf, isLinkLocal, isLoopback } from "../base/addr/index.ts";
import type { Address } from "../kernel/index.ts";
import type { NextHopOverride } from "./configuration.ts";
import type { BgpSession } from "./sessions.ts";

/** `addresses` has no floating ones, so a public address that BIRD has chosen is replaced too. */
export function nextHopOverrides(
  sessions: readonly BgpSession[],
  addresses: readonly Address[],
): readonly NextHopOverride[] {
  const links = new Map<string, number>(
    addresses.filter(({ ip }) => !isLoopback(ip)).map(({ ip, linkIndex }) => [ip, linkIndex]),
  );
  return sessions.flatMap(({ address: peer, source = "", families }) => {
    const link = links.get(source);
    if (link === undefined) return [];
    return families
      .filter(({ nextHop = "" }) => !links.has(nextHop))
      .map(({ family }) => {
        // Linux lists the newest IPv6 address first, and the oldest is the least likely to be a temporary one.
        const chosen = addresses.findLast(
          ({ ip, linkIndex }) =>
            linkIndex === link && familyOf(ip) === family && !isLinkLocal(ip) && !isLoopback(ip),
        );
        return { peer, family, address: chosen?.ip };
      });
  });
}

/** Returns the sessions with the next hops that their peers get. BIRD shows only its own choice. */
export function withOverrides(
  sessions: readonly BgpSession[],
  overrides: readonly NextHopOverride[],
): readonly BgpSession[] {
  const byPeer = Map.groupBy(overrides, ({ peer }) => peer);
  return sessions.map((session) => ({
    ...session,
    families: session.families.map((each) => {
      const { nextHop: _, ...rest } = each;
      const override = byPeer.get(session.address)?.find(({ family }) => family === each.family);
      return override ? { ...rest, ...(override.address && { nextHop: override.address }) } : each;
    }),
  }));
}
