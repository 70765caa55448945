/** The overlay in `heddle status`. */

import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { problemOfError } from "../../../base/problems/index.ts";
import { count } from "../../../base/text/index.ts";
import type { ReconcilerStatus } from "../../../overlay/index.ts";
import { type NodePath, nodePathsMax } from "./node-paths.ts";

export function overlayComponent(
  { problems, problemCount, passes, operations, paths, hasIpv6 }: ReconcilerStatus,
  nodes: readonly NodePath[],
  counts: { readonly endpoints: number; readonly nodesWithBlocks: number },
): ComponentStatus {
  const first = problems
    .slice(0, 1)
    .map(({ message }) =>
      problemOfError("overlay-failing", `${count(problemCount, "problem")}, first: ${message}`),
    );
  const families = hasIpv6 ? "" : "; IPv4 only, as this kernel has no IPv6";
  return statusRow("overlay", first, {
    ok: `${count(counts.endpoints, "endpoint")}, ${count(counts.nodesWithBlocks, "node")} with address blocks${families}`,
    details: { passes, operations, problems, paths, nodes: nodes.slice(0, nodePathsMax), hasIpv6 },
  });
}
