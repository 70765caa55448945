/** The path from this node to each other node, for `heddle node ls` and `heddle trace`: the reports of both probers. */
import type { MeshPath, PathReport, PathWithHistory } from "../../../overlay/index.ts";

export interface NodePath extends PathWithHistory, Partial<Pick<MeshPath, "wireguard">> {
  readonly node: string;
}

/** Maximum number of nodes whose paths are in the status. */
export const nodePathsMax = 1000;

export interface PathFacts {
  /** Paths to nodes on a common link, per network and family. */
  readonly onLink: readonly PathReport[];
  readonly mesh: readonly MeshPath[];
}

/** A node that is not on a common link has only one possible path unless WireGuard is in use, and is absent. */
export function nodePaths({ onLink, mesh }: PathFacts): NodePath[] {
  const paths = new Map<string, NodePath>(mesh.map((path) => [path.node, path]));
  for (const { network: _network, family: _family, ...path } of onLink) {
    const known = paths.get(path.node);
    if (!known || known.way === "vxlan" || path.way === "direct") paths.set(path.node, { ...known, ...path });
  }
  return [...paths.values()];
}
