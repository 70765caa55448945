/** `heddle service maintenance`, `heddle node maintenance`: a critical check that takes an instance or a node out of service. */
import { FabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { nodeMaintenanceCheck, serviceMaintenancePrefix } from "../../registry/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

interface MaintenanceOptions extends RemoteOptions {
  readonly enable?: boolean;
  readonly disable?: boolean;
  readonly reason?: string;
}

/** The fields used from an entry of /v1/agent/checks. */
interface AgentCheck {
  readonly CheckID: string;
  readonly Node: string;
  readonly Notes: string;
}

export async function ofService(id: string | undefined, options: MaintenanceOptions): Promise<void> {
  if (!isChange(options))
    return list(options, (check) => id === undefined || check === serviceMaintenancePrefix + id);
  if (id === undefined)
    throw new FabricError(
      "CLI_USAGE",
      "change maintenance: no service is named; add its ID, or use `heddle node maintenance` for the whole node",
    );
  await change(options, `/v1/agent/service/maintenance/${encodeURIComponent(id)}`, `service ${id}`);
}

export async function ofNode(options: MaintenanceOptions): Promise<void> {
  if (!isChange(options)) return list(options, () => true);
  await change(options, "/v1/agent/maintenance", "this node");
}

/** @throws CLI_USAGE */
function isChange({ enable, disable }: MaintenanceOptions): boolean {
  if (enable && disable)
    throw new FabricError("CLI_USAGE", "change maintenance: give --enable or --disable, not both");
  return enable === true || disable === true;
}

async function change(options: MaintenanceOptions, path: string, subject: string): Promise<void> {
  const { enable = false, reason = "" } = options;
  const query = `enable=${enable}&reason=${encodeURIComponent(reason)}`;
  if (!(await connect(options).find("PUT", `${path}?${query}`)))
    throw new FabricError(
      "CLI_NOT_FOUND",
      `change maintenance of ${subject}: this node has no such ID; \`heddle service ls\` lists the IDs`,
    );
  print(options, { subject, maintenance: enable }, () =>
    printable(`${subject} ${enable ? "is in maintenance" : "is out of maintenance"}`),
  );
}

async function list(options: RemoteOptions, isShown: (checkId: string) => boolean): Promise<void> {
  const checks = await connect(options).json<Record<string, AgentCheck>>("GET", "/v1/agent/checks");
  const found = Object.values(checks)
    .filter(({ CheckID: id }) => id === nodeMaintenanceCheck || id.startsWith(serviceMaintenancePrefix))
    .filter(({ CheckID: id }) => isShown(id))
    .map(({ CheckID: id, Node: node, Notes: reason }) => ({
      node,
      ...(id !== nodeMaintenanceCheck && { service: id.slice(serviceMaintenancePrefix.length) }),
      reason,
    }));
  print(options, found, () =>
    found.length === 0
      ? "nothing is in maintenance"
      : table(
          ["NODE", "SERVICE", "REASON"],
          found.map(({ node, service, reason }) => [node, service ?? "all", reason]),
        ),
  );
}
