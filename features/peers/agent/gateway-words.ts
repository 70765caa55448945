/** Describes a gateway for `heddle status`, and one of its peers for `heddle trace`. Pure. */

import { faultOfMessage } from "../../../base/errors/index.ts";
import type { OwnedProblem, Problem } from "../../../base/problems/index.ts";
import { ago, count, shellWord } from "../../../base/text/index.ts";
import type { Owners } from "../../../daemon/agent/index.ts";
import type { GatewayState } from "../messages.ts";
import { expiryMs } from "../peer.ts";
import { sessionMs } from "../shown-peer.ts";
import type { Served } from "./gateway.ts";

/** A peer that is switched off or has expired is no problem. */
export function describeGateway(
  served: Served | undefined,
  { port, problem, handshakes, failures }: GatewayState,
  silentNodes: readonly string[],
  nowMs: number,
  fixOf?: (id?: string) => string | undefined,
): { readonly summary: string; readonly problems: readonly Problem[] } {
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
  const code = "peers-failing";
  const problems: Problem[] = [];
  if (problem)
    problems.push({ code, facts: { kind: "all", ...faultOfMessage({ message: problem, fix: fixOf?.() }) } });
  if (first) {
    const fault = faultOfMessage({ message: `${failures[first.id]}`, fix: fixOf?.(first.id) });
    problems.push({ code, facts: { kind: "some", names: failed.map(({ spec }) => spec.name), ...fault } });
  }
  if (silentNodes.length > 0) problems.push({ code, facts: { kind: "closed", nodes: silentNodes } });
  return { summary, problems };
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
