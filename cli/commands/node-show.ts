/** `heddle node show`: one node with its certificate, blocks, containers, services and checks. */
import type { ApiClient, ContainerList, FabricStatus, NodeDetails } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { ago, formatAge } from "../../base/text/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";
import { containerTable, fields, instanceTable, sections, someOf } from "./address-tables.ts";
import { showLabels } from "./network.ts";

/** Maximum length of a check's output in the table. */
const outputCharsMax = 80;

export async function show(name: string | undefined, options: RemoteOptions): Promise<void> {
  const client = connect(options);
  const encoded = encodeURIComponent(name || (await ownName(client)));
  const node = await client.json<NodeDetails>("GET", `/v1/heddle/nodes/${encoded}`);
  const list = await client.json<ContainerList>("GET", `/v1/heddle/containers?node=${encoded}`);
  const status = await client.json<FabricStatus>("GET", "/v1/heddle/status/fabric").catch(() => undefined);
  const observed = status?.nodes.find((each) => each.name === node.name);
  const downSinceMs = node.alive ? undefined : observed?.sinceMs;
  const isDegraded = observed?.state === "degraded";
  print(options, { ...node, downSinceMs, isDegraded, ...list }, () =>
    sections(
      summary(node, downSinceMs, isDegraded),
      containerTable(list, "network"),
      node.services.length > 0 ? instanceTable(node.services) : "no services",
      node.checks.length > 0 ? checkTable(node.checks) : "no checks",
    ),
  );
}

/** @throws CLI_USAGE */
async function ownName(client: ApiClient): Promise<string> {
  const { mode, node } = await client.status();
  if (mode !== "server") return node;
  throw new FabricError("CLI_USAGE", "show this node: no agent runs here; name a node of `heddle node ls`");
}

function summary(node: NodeDetails, downSinceMs: number | undefined, isDegraded: boolean): string {
  const blocks = [...Map.groupBy(node.blocks, ({ network }) => network)].map(
    ([network, own]) =>
      `${someOf(
        own.map(({ cidr }) => cidr),
        " ",
      )} (${network})`,
  );
  // A node counts as down only some seconds after its last contact.
  const earlier =
    downSinceMs === undefined ? "not observed" : `more than ${formatAge(Date.now() - downSinceMs)} ago`;
  const seen = node.alive ? "just now" : earlier;
  const alive = isDegraded ? "alive, but degraded; `heddle status --fabric` names the cause" : "alive";
  const hasAgent = node.epoch !== undefined;
  return fields([
    ["node", node.name],
    ["id", node.id],
    ["state", hasAgent ? (node.alive ? alive : "down") : "in the catalog, without an agent"],
    ["tenant", node.tenant],
    ["ephemeral", node.ephemeral ? "yes: it is forgotten when its lease ends" : undefined],
    ["last seen", hasAgent ? seen : undefined],
    ["version", node.version],
    ["addresses", node.underlay.join(" ") || node.address],
    ["zone", node.zone],
    ["metadata", showLabels(node.meta)],
    ["certificate", hasAgent ? certificate(node.certificateExpiresAtMs) : undefined],
    ["blocks", hasAgent ? blocks.join(", ") || "none" : undefined],
  ]);
}

function certificate(expiresAtMs: number | undefined): string {
  if (expiresAtMs === undefined) return "none: it connects by a local socket, or without TLS";
  const leftMs = expiresAtMs - Date.now();
  return leftMs > 0 ? `valid for ${formatAge(leftMs)}; its agent renews it` : `expired ${ago(-leftMs)}`;
}

function checkTable(checks: NodeDetails["checks"]): string {
  return table(
    ["CHECK", "SERVICE", "STATUS", "OUTPUT"],
    checks.map(({ id, serviceName, status, output }) => {
      const text = output.trim();
      return [
        id,
        serviceName,
        status,
        text.length > outputCharsMax ? `${text.slice(0, outputCharsMax)}…` : text,
      ];
    }),
  );
}
