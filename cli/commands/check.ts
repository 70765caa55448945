/** `heddle check ls`: lists checks with their output and the time since their last change, the worst first. */
import type { ApiClient, CheckShape } from "../../api/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { formatAge } from "../../base/text/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

interface Filter {
  readonly status?: readonly string[];
  readonly service?: string;
  readonly node?: string;
}

/** The fields used from a check of Consul's API. */
export interface ConsulCheck {
  readonly Node: string;
  readonly CheckID: string;
  readonly Name: string;
  readonly Status: CheckShape["status"];
  readonly Output: string;
  readonly Notes: string;
  readonly Type: string;
  readonly ServiceID: string;
  readonly ServiceName: string;
}

export const severity = ["passing", "warning", "critical"] as const;
const outputCharsMax = 120;

export async function list(options: RemoteOptions & Filter): Promise<void> {
  const client = connect(options);
  const found = (await datedChecks(client, options)) ?? (await undatedChecks(client, options));
  if (found.length === 0 && (options.node ?? options.service) !== undefined && !options.json)
    process.stderr.write(
      "heddle: no check matches; `heddle node ls` and `heddle service ls` list the names\n",
    );
  const checks = found.toSorted((a, b) => severity.indexOf(b.status) - severity.indexOf(a.status));
  print(options, checks, () =>
    table(
      ["NODE", "SERVICE", "CHECK", "STATUS", "FOR", "OUTPUT"],
      checks.map((check) => [
        check.node,
        check.serviceName,
        check.id,
        check.status,
        ageOf(check),
        shortOutput(check),
      ]),
    ),
  );
}

/** Returns undefined if the server's release does not record the times. */
export async function datedChecks(
  client: ApiClient,
  { status = [], service, node }: Filter,
): Promise<readonly CheckShape[] | undefined> {
  const query = new URLSearchParams(status.map((each): [string, string] => ["status", each]));
  if (service !== undefined) query.set("service", service);
  if (node !== undefined) query.set("node", node);
  try {
    return await client.json("GET", `/v1/heddle/checks${query.size > 0 ? `?${query}` : ""}`);
  } catch (error) {
    if (isFabricError(error, "API_RESPONSE") && error.details["status"] === 404) return undefined;
    throw error;
  }
}

async function undatedChecks(
  client: ApiClient,
  { status, service, node }: Filter,
): Promise<readonly CheckShape[]> {
  const checks = (await client.json<readonly ConsulCheck[]>("GET", "/v1/health/state/any")).map(checkOf);
  const path = `/v1/catalog/service/${encodeURIComponent(service ?? "")}`;
  const instances =
    service && (await client.json<readonly Pick<ConsulCheck, "Node" | "ServiceID">[]>("GET", path));
  return checks.filter(
    (check) =>
      (status?.includes(check.status) ?? true) &&
      (node === undefined || check.node.toLowerCase() === node.toLowerCase()) &&
      (!instances ||
        instances.some(
          ({ Node, ServiceID }) => Node === check.node && ["", ServiceID].includes(check.serviceId),
        )),
  );
}

export function checkOf(check: ConsulCheck): CheckShape {
  return {
    node: check.Node,
    id: check.CheckID,
    name: check.Name,
    status: check.Status,
    output: check.Output,
    notes: check.Notes,
    type: check.Type,
    serviceId: check.ServiceID,
    serviceName: check.ServiceName,
  };
}

export function ageOf({ changedAtMs }: CheckShape): string | undefined {
  return changedAtMs === undefined ? undefined : formatAge(Date.now() - changedAtMs);
}

/** Maintenance has its reason in the notes. */
export function outputOf({ output, notes }: CheckShape): string {
  return output.trim() || notes.trim();
}

function shortOutput(check: CheckShape): string {
  const line = outputOf(check).replace(/\s+/g, " ");
  return line.length > outputCharsMax ? `${line.slice(0, outputCharsMax).toWellFormed()}…` : line;
}
