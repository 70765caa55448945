/** `heddle ipam show | who`: the use of the pools, the addresses on this node, and the holder of any address. */
import { containerAddress, holderVerdict } from "../../api/answers/index.ts";
import type { AddressHolder, ApiClient, NamedLease } from "../../api/index.ts";
import { type Ip, parseIp } from "../../base/addr/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { ago, formatAge } from "../../base/text/index.ts";
import { shortId } from "../../plugins/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";
import { fields, instanceTable, poolTable, sections } from "./address-tables.ts";

/** Shows each half if it is known and permitted, and says why the other one is missing. */
export async function show(network: string | undefined, options: RemoteOptions): Promise<void> {
  const client = connect(options);
  const [ofFabric, ofNode] = await Promise.all([attempt(client.poolUse(network)), attempt(client.leases())]);
  if (ofFabric instanceof Error && ofNode instanceof Error) throw ofFabric;
  const pools = ofFabric instanceof Error ? undefined : ofFabric;
  const own = ofNode instanceof Error ? undefined : ofNode;
  const leases = own?.filter((lease) => network === undefined || lease.network === network);
  if (ofFabric instanceof Error) note("the pools of the fabric are", ofFabric, "operator:read");
  if (ofNode instanceof Error) note("the addresses on this node are", ofNode, "agent:read");
  const missing = [...(pools ? [] : ["pools"]), ...(leases ? [] : ["leases"])];
  print(options, { pools: pools ?? [], leases: leases ?? [], ...(missing.length > 0 && { missing }) }, () =>
    sections(pools && poolTable(pools), leases && leaseTable(leases)),
  );
}

export async function who(text: string, options: RemoteOptions): Promise<void> {
  const client = connect(options);
  // A mistyped address is reported as such, without asking all nodes.
  const isAddress = /^[\d./]*$|:/.test(text);
  const ip = parseIp(isAddress ? text : await containerAddress(client, text));
  const found = await attempt(client.json<AddressHolder>("GET", `/v1/heddle/addresses/${ip}`));
  const holder = found instanceof Error ? await onThisNode(client, ip, found) : found;
  print(options, holder, () => describe(holder));
}

/** @throws the failure of the fabric's look-up, unless this node has the address */
async function onThisNode(client: ApiClient, ip: Ip, failure: Error): Promise<AddressHolder> {
  const lease = (await client.leases().catch(() => [])).find((each) => each.ip === ip);
  if (!lease) throw failure;
  note("the services of the address are", failure, "operator:read");
  const { holder: kind, network, pool, container, allocatedAtMs: sinceMs } = lease;
  const { node } = await client.status();
  return { address: ip, kind, node, network, pool, ...(container && { container }), sinceMs, services: [] };
}

/** Returns the error if no server responds or the token lacks the right. */
function attempt<T>(request: Promise<T>): Promise<T | Error> {
  return request.catch((error: unknown) => {
    if (isFabricError(error, "CONTROL_UNAVAILABLE") || isFabricError(error, "REGISTRY_PERMISSION_DENIED"))
      return error;
    throw error;
  });
}

function note(subject: string, error: Error, right: string): void {
  // A tenant has no use for a stronger token, and `heddle network show` lists its containers.
  if (isFabricError(error) && "tenant" in error.details) return;
  const why = isFabricError(error, "REGISTRY_PERMISSION_DENIED")
    ? `hidden: the token lacks ${right}; set HEDDLE_TOKEN to one that has it`
    : `not shown: ${error.message}`;
  process.stderr.write(`heddle: ${subject} ${why}\n`);
}

function leaseTable(leases: readonly NamedLease[]): string {
  if (leases.length === 0) return "no container on this node has an address";
  const unnamed = { node: "(this node)", gateway: "(gateway)", container: "(name not known)" };
  return table(
    ["ADDRESS", "NETWORK", "CONTAINER", "ID", "INTERFACE", "AGE"],
    leases.map(({ ip, network, holder = "container", container, owner, allocatedAtMs }) => {
      const isDocker = container ? container.runtime === "docker" : owner.containerId.startsWith("docker-");
      // The name of a container may be unknown.
      const id = container?.id ?? (holder === "container" && !isDocker ? owner.containerId : undefined);
      return [
        ip,
        network,
        container?.name ?? unnamed[holder],
        id && shortId(id),
        // Docker chooses the interface's name without telling its drivers.
        isDocker || holder === "gateway" ? undefined : owner.ifname,
        formatAge(Date.now() - allocatedAtMs),
      ];
    }),
  );
}

function describe(holder: AddressHolder): string {
  const { address, kind, node, network, pool, block, container, sinceMs, services } = holder;
  const details = fields([
    ["id", container && `${container.id} (${container.runtime})`],
    ["node", node],
    ["network", network],
    [network === undefined ? "range" : "pool", pool && (block ? `${pool}, block ${block}` : pool)],
    ["assigned", sinceMs === undefined ? undefined : ago(Date.now() - sinceMs)],
  ]);
  const heading = `${address} ${printable(holderVerdict(holder))}`;
  const none = kind === "container" ? "no services" : undefined;
  return sections(
    [heading, details].filter(Boolean).join("\n"),
    services.length > 0 ? instanceTable(services) : none,
  );
}
