/**
 * The row `encryption` of `heddle status`: the paths on which this node's containers are readable between public addresses.
 * It also names those whose packets a tenant's machine could forge. Pure. Other fabrics have no such row.
 */
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import type { Fault } from "../../base/errors/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import { someOf } from "../../base/text/index.ts";
import { nodePathsMax } from "../../daemon/agent/index.ts";
import { backendOf, type MeshPath, type NodeDesired, type RemoteNode } from "../../overlay/index.ts";
import type { Sites } from "./sites.ts";

export interface EncryptionFacts extends Pick<NodeDesired, "remotes" | "networks"> {
  readonly sites: Sites;
  readonly paths: readonly MeshPath[];
  /** The reason why this node cannot use WireGuard. */
  readonly ownFault: Fault | undefined;
}

interface PlainPath {
  readonly node: string;
  /** `link`: the nodes share one. `setting`: encryption is not on. `handshake`: none has succeeded yet. `guard`: the same in a private network. */
  readonly cause: "guard" | "link" | "setting" | "backend" | "handshake";
  /** For `backend`. */
  readonly network?: string;
}

export function encryptionComponents(facts: EncryptionFacts): ComponentStatus[] {
  const { sites, remotes, paths } = facts;
  if (!sites.hasPublicAddress && !sites.view.isGuarded) return [];
  const mesh = new Map(paths.map((path) => [path.node, path]));
  const plain = remotes.flatMap((remote) => plainPaths(remote, mesh.get(remote.name), facts));
  if (!sites.areSeveral && plain.length === 0) return [];
  const setting = sites.view.encryption;
  const { link = [], ...exposed } = Object.groupBy(plain, ({ cause }) => cause);
  const isAccepted = setting === "off";
  const problems = isAccepted ? [] : Object.values(exposed).map((each) => problemOf(each, facts));
  const relayed = paths.flatMap(({ node, way }) => {
    const ports = way === "relay" && sites.others.get(node)?.ports;
    return ports ? [`a relay carries the path to ${node}; for a direct one, open ${ports}`] : [];
  });
  const lead = [
    sites.view.isGuarded
      ? "on between all nodes, because a tenant has had a machine"
      : setting === "on"
        ? "on between public addresses"
        : setting,
    ...(isAccepted && exposed.setting ? [`not encrypted to ${nodesOf(exposed.setting)}`] : []),
    ...(link.length > 0 ? [`not encrypted on the common link with ${nodesOf(link)}`] : []),
    ...relayed.slice(0, 1),
  ].join("; ");
  const details = {
    setting,
    plainCount: plain.length,
    plain: plain.slice(0, nodePathsMax),
  };
  return [statusRow("encryption", problems, { lead, details })];
}

/** Returns the nodes whose plain paths the finish of the upgrade closes. */
export function closingPaths(facts: EncryptionFacts): string[] {
  const { remotes, paths, networks } = facts;
  const mesh = new Map(paths.map((path) => [path.node, path]));
  const closing = { ...facts, networks: networks.filter((network) => !backendOf(network)?.usesBgp) };
  return remotes.flatMap((remote) =>
    plainPaths(remote, mesh.get(remote.name), closing).length > 0 ? remote.name : [],
  );
}

function plainPaths(
  remote: RemoteNode,
  path: MeshPath | undefined,
  { sites, networks }: EncryptionFacts,
): PlainPath[] {
  const { name: node, tunnel, prefixes } = remote;
  const { reach } = sites.others.get(node) ?? {};
  if (!sites.arePublic(node)) return sites.view.isGuarded && path?.isPlain ? [{ node, cause: "guard" }] : [];
  const carried = networks.filter(({ name }) => prefixes.some(({ network }) => network === name));
  const isTunnelPlain = path ? path.isPlain : true;
  const exposed = carried.flatMap((network): PlainPath[] => {
    const { encrypts, usesVxlan, usesBgp, bridgeName } = backendOf(network) ?? { encrypts: true };
    if (encrypts) return [];
    // The backend `direct` has no route beyond a common link.
    const bypasses =
      usesBgp || (bridgeName ? !tunnel?.avoidsVxlan || tunnel.carriesFrames : !usesVxlan && reach === "link");
    if (!bypasses && !(usesVxlan && isTunnelPlain)) return [];
    if (reach === "link") return [{ node, cause: "link" }];
    if (sites.view.encryption !== "on") return [{ node, cause: "setting" }];
    if (bypasses) return [{ node, cause: "backend", network: network.name }];
    return [{ node, cause: "handshake" }];
  });
  return [...new Map(exposed.map((each) => [`${each.cause} ${each.network}`, each])).values()];
}

/** `paths` have one cause. */
function problemOf(paths: readonly PlainPath[], { sites, ownFault }: EncryptionFacts): Problem {
  const { node = "", cause = "setting" } = paths[0] ?? {};
  const nodes = [...new Set(paths.map((path) => path.node))];
  const networks = [...new Set(paths.flatMap(({ network }) => network ?? []))];
  const facts = { nodes, networks, ownFault, ports: sites.others.get(node)?.ports };
  return { code: "path-unencrypted", facts: { kind: cause === "link" ? "setting" : cause, ...facts } };
}

function nodesOf(paths: readonly PlainPath[]): string {
  return someOf([...new Set(paths.map(({ node }) => node))]);
}
