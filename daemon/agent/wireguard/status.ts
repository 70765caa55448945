/**
 * WireGuard in `heddle status`. The device and the paths are two components, so that a node is still ready while another
 * node is down.
 */
import type { ComponentStatus } from "../../../api/index.ts";
import { printEndpoint } from "../../../kernel/index.ts";
import { isNarrow, type MeshPath } from "../../../overlay/index.ts";
import type { WireguardIdentity } from "../../../registry/index.ts";

export interface WireguardFacts {
  readonly identity: WireguardIdentity;
  readonly link: string;
  readonly keyCreatedAtMs: number;
  /** Undefined until the device works. */
  readonly engine: string | undefined;
  readonly problem: string | undefined;
  readonly paths: readonly MeshPath[];
}

export const silentPathFix =
  "check that its agent runs, and that both nodes reach the UDP port of a node with --public-address and --relay";

export function wireguardComponents(facts: WireguardFacts): readonly ComponentStatus[] {
  const { identity, link, keyCreatedAtMs, engine, problem, paths } = facts;
  const details = { ...identity, link, engine, keyCreatedAtMs };
  if (problem !== undefined || engine === undefined)
    return [{ name: "wireguard", state: "degraded", summary: problem ?? "starting", details }];
  const { port, publicAddress, isRelay } = identity;
  const summary = [
    `${link} (${engine}) on UDP port ${port}`,
    ...(publicAddress ? [`public address ${printEndpoint(publicAddress)}`] : []),
    ...(isRelay ? ["relay"] : []),
  ].join(", ");
  return [{ name: "wireguard", state: "ok", summary, details }, pathsComponent(paths)];
}

export function refusedRelayComponent(node: string): ComponentStatus {
  return {
    name: "relay",
    state: "degraded",
    summary: `the servers do not allow this node to be a relay; add ${node} to \`heddle node relays --only\` on a server's host, or start without --relay`,
  };
}

function pathsComponent(paths: readonly MeshPath[]): ComponentStatus {
  const ways = [...Map.groupBy(paths, ({ way }) => way)].map(([way, { length }]) => `${length} ${way}`);
  const counts = ways.join(", ") || "no other node";
  const silent = paths.find(({ way, wireguard }) => way === "silent" || wireguard.way === "silent");
  const narrow = paths.find((path) => path !== silent && isNarrow(path.wireguard.mtu));
  const faults = [...(silent ? [silentFault(silent)] : []), ...(narrow ? [narrowFault(narrow)] : [])];
  return {
    name: "paths",
    state: faults.length > 0 ? "degraded" : "ok",
    summary: [counts, ...faults].join("; "),
  };
}

function silentFault(path: MeshPath): string {
  const { reason } = path.way === "silent" ? path : path.wireguard;
  return `node ${path.node}: ${reason}; ${silentPathFix}`;
}

/** 1,360 bytes are IPv6's minimum and WireGuard's overhead. */
function narrowFault({ node, wireguard }: MeshPath): string {
  return `node ${node}: the path drops packets of 1280 bytes, so IPv4 uses an MTU of ${wireguard.mtu} and large IPv6 packets are lost; let UDP packets of 1360 bytes, or fragments, pass`;
}
