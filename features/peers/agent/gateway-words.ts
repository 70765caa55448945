/** Describes a gateway for `heddle status`, and one of its peers for `heddle trace`. Pure. */

import { type Fault, faultOfMessage } from "../../../base/errors/index.ts";
import type { OwnedProblem } from "../../../base/problems/index.ts";
import { ago, count, shellWord, someOf } from "../../../base/text/index.ts";
import type { Owners } from "../../../daemon/agent/index.ts";
import type { GatewayState } from "../messages.ts";
import { expiryMs } from "../peer.ts";
import { sessionMs } from "../shown-peer.ts";
import type { Served } from "./gateway.ts";

/** Each problem reads `<cause>; <what to do>`. A peer that is switched off or has expired is none. */
export function describeGateway(
  served: Served | undefined,
  { port, problem, handshakes, failures }: GatewayState,
  silentNodes: readonly string[],
  nowMs: number,
  fixOf?: (id?: string) => string | undefined,
): { readonly summary: string; readonly problems: readonly Fault[] } {
  if (!served)
    return { summary: "this node is a gateway, and waits for a server to send its peers", problems: [] };
  const { peers } = served;
  const times = Object.values(handshakes);
  const connected = times.filter((atMs) => nowMs - atMs < sessionMs).length;
  const expired = peers.filter(({ spec }) => expiryMs(spec) <= nowMs).length;
  const summary = [
    `${count(peers.length, "peer")} on UDP port ${port}, ${connected} connected`,
    expired > 0 ? `, ${expired} expired` : "",
    times.length > 0 && times.every((atMs) => atMs === 0)
      ? "; no handshake has shown yet that the port is reachable"
      : "",
  ].join("");
  const failed = peers.filter(({ id }) => failures[id] !== undefined);
  const [first] = failed;
  const problems = [
    problem && faultOfMessage({ message: `no peer can connect: ${problem}`, fix: fixOf?.() }),
    first &&
      faultOfMessage({
        message: `${someOf(failed.map(({ spec }) => `peer ${spec.name}`))} cannot connect: ${failures[first.id]}`,
        fix: fixOf?.(first.id),
      }),
    silentNodes.length > 0 && {
      summary: `peers cannot reach the containers of ${someOf(silentNodes)}, whose agent has not published the node's own addresses`,
      fix: "start that agent",
    },
  ];
  return { summary, problems: problems.filter((each) => typeof each === "object") };
}

/** The cause may name the host or other peers, so a tenant learns only which of its peers fail. */
export function failingPeers(
  { tenancy }: Owners,
  served: Served | undefined,
  { problem, failures }: GatewayState,
): OwnedProblem[] {
  return (served?.peers ?? [])
    .filter(({ id }) => problem !== undefined || failures[id] !== undefined)
    .map(({ spec }) => ({
      tenant: tenancy.ofNetwork(spec.network),
      code: "peers-failing",
      entry: spec.name,
    }));
}

/** `fix` is present if the peer cannot exchange packets now. */
export function describePeer(
  id: string,
  served: Served | undefined,
  { port, problem, handshakes }: GatewayState,
  nowMs: number,
): { readonly summary: string; readonly fix?: string } | undefined {
  const spec = served?.peers.find((peer) => peer.id === id)?.spec;
  if (!spec) return undefined;
  const peer = `peer ${spec.name}`;
  if (expiryMs(spec) <= nowMs)
    return {
      summary: `${peer} has expired`,
      fix: `run \`heddle peer update ${shellWord(spec.name)} --expires 30d\``,
    };
  const atMs = handshakes[id];
  if (problem !== undefined || atMs === undefined)
    return { summary: `the gateway does not serve ${peer}`, fix: `see \`heddle status\` on ${spec.via}` };
  const summary = `${peer} had ${atMs === 0 ? "no handshake" : `its last handshake ${ago(Math.max(0, nowMs - atMs))}`}`;
  if (nowMs - atMs < sessionMs) return { summary };
  return {
    summary,
    fix: `start WireGuard on that machine, and let it reach UDP port ${port} of ${spec.via}`,
  };
}
