/** The row `releases` of `heddle status`: how many servers and nodes run each version. */
import { type ComponentStatus, statusRow } from "../../api/index.ts";
import { count } from "../../base/text/index.ts";
import type { NodeRecord } from "../../registry/index.ts";

export function releaseComponent(
  servers: readonly { readonly version: string }[],
  nodes: Iterable<NodeRecord>,
): ComponentStatus {
  // A stored record may lack the release until its node joins again.
  const ofNodes = [...nodes].flatMap(({ fabric }) =>
    fabric ? fabric.release?.version || "unknown version" : [],
  );
  const counts = [
    ...countVersions(
      "server",
      servers.map(({ version }) => version),
    ),
    ...countVersions("node", ofNodes),
  ];
  return statusRow("releases", [], { ok: counts.join(", ") || "no node is known yet" });
}

function countVersions(role: string, versions: readonly string[]): string[] {
  return [...Map.groupBy(versions, (version) => version)].map(
    ([version, all]) => `${count(all.length, role)} of ${version}`,
  );
}
