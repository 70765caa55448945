/** `heddle node ls [--history]`: the nodes, each with its version and the path to it from the node that is asked. */

import { isFabricError } from "../../base/errors/index.ts";
import type { NodePath } from "../../daemon/index.ts";
import type { PathsDetails, ProbedNode } from "../../features/index.ts";
import type { PathChoice } from "../../overlay/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

export async function list(options: RemoteOptions & { readonly history?: boolean }): Promise<void> {
  const [nodes, { paths, probes }] = await Promise.all([connect(options).nodes(), readPaths(options)]);
  const byNode = new Map(paths.map(({ node, ...path }) => [node, path]));
  const probed = new Map(probes.map(({ node, ...probe }) => [node, probe]));
  const rows = nodes.map((node) => ({ ...node, path: byNode.get(node.name), probe: probed.get(node.name) }));
  const hasTenants = nodes.some(({ tenant }) => tenant !== undefined);
  print(options, rows, () =>
    options.history
      ? historyTable(paths)
      : table(
          [
            "NODE",
            ...(hasTenants ? ["TENANT"] : []),
            "ALIVE",
            "ADDRESS",
            "ZONE",
            "EPOCH",
            "VERSION",
            "PATH",
            "REASON",
          ],
          rows.map(
            ({
              name,
              tenant = "",
              alive,
              underlay,
              address,
              zone,
              epoch,
              version,
              ephemeral,
              path,
              probe,
            }) => [
              name,
              ...(hasTenants ? [tenant] : []),
              `${alive ? "yes" : "no"}${ephemeral ? " (ephemeral)" : ""}`,
              underlay.join(" ") || address,
              zone,
              epoch,
              version,
              ...pathCells(path, probe),
            ],
          ),
        ),
  );
}

/** `path` is the choice among several backends, and `probe` tells whether it works. */
function pathCells(
  path: PathChoice | undefined,
  probe: Omit<ProbedNode, "node"> | undefined,
): readonly string[] {
  if (probe?.state === "failing") return [`${probe.backend} (failing)`, probe.reason];
  if (probe?.state === "unprobed")
    return [`${path ? pathText(path) : probe.backend} (unknown)`, probe.reason];
  if (path && (path.way !== "silent" || !probe)) return [pathText(path), path.reason];
  return probe ? [probe.backend, probe.reason] : ["", ""];
}

/** Empty for a server without an agent, and for a token that may read nodes but not the status. */
async function readPaths(
  options: RemoteOptions,
): Promise<{ paths: readonly NodePath[]; probes: PathsDetails["nodes"] }> {
  try {
    const { components } = await connect(options).status();
    const nodesOf = (row: string) => components.find(({ name }) => name === row)?.details?.["nodes"] ?? [];
    return { paths: nodesOf("overlay") as NodePath[], probes: nodesOf("paths") as ProbedNode[] };
  } catch (error) {
    if (isFabricError(error)) return { paths: [], probes: [] };
    throw error;
  }
}

function historyTable(paths: readonly NodePath[]): string {
  const rows = paths
    .toSorted((a, b) => (a.node < b.node ? -1 : 1))
    .flatMap((path) =>
      [path, ...path.history].map((each) => [
        path.node,
        new Date(each.sinceMs).toISOString(),
        pathText(each),
        each.reason,
      ]),
    );
  return table(["NODE", "SINCE", "PATH", "REASON"], rows);
}

function pathText({ way, relay }: PathChoice): string {
  return relay === undefined ? way : `${way} ${relay}`;
}
