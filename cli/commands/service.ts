/** `heddle service ls`: lists every instance with the worst status of its checks. */

import type { ApiClient } from "../../api/index.ts";
import { parseIp } from "../../base/addr/index.ts";
import { FabricError, isFabricError, messageOf } from "../../base/errors/index.ts";
import type { PublicAddressShape } from "../../features/index.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";
import { type ConsulCheck, severity } from "./check.ts";

export interface ServiceOptions extends RemoteOptions {
  readonly datacenter?: string;
}

/** The fields used from an entry of /v1/health/service. */
export interface HealthEntry {
  readonly Node: { readonly Node: string; readonly Address: string };
  readonly Service: {
    readonly ID: string;
    readonly Service: string;
    readonly Address: string;
    readonly Port: number;
    readonly Ports?: readonly { readonly Name: string; readonly Port: number }[];
    readonly Tags: readonly string[];
    readonly Meta: Readonly<Record<string, string>>;
    readonly TaggedAddresses?: Readonly<Record<string, { readonly Address: string; readonly Port: number }>>;
  };
  readonly Checks: readonly ConsulCheck[];
}

/** The address of the service itself. */
function virtualOf({ TaggedAddresses = {} }: HealthEntry["Service"]): { readonly virtual?: string } {
  const tagged = TaggedAddresses["consul-virtual"];
  return tagged ? { virtual: `${tagged.Address}:${tagged.Port}` } : {};
}

/** The addresses for outside clients. */
function publicOf({ TaggedAddresses = {} }: HealthEntry["Service"]): { readonly public?: readonly string[] } {
  const addresses = [4, 6].flatMap((family) => TaggedAddresses[`heddle-public-ipv${family}`]?.Address ?? []);
  return addresses.length > 0 ? { public: addresses } : {};
}

/** Returns undefined if there are none, or the token or the server's release does not allow the question. */
export async function publicAddressesOf(
  client: ApiClient,
  instances: readonly { readonly public?: readonly string[] }[],
): Promise<readonly PublicAddressShape[] | undefined> {
  const shown = new Set(instances.flatMap((each) => each.public ?? []));
  if (shown.size === 0) return undefined;
  try {
    const all = await client.json<readonly PublicAddressShape[]>("GET", "/v1/heddle/public-addresses");
    return all.filter(({ address }) => shown.has(address));
  } catch (error) {
    if (isFabricError(error)) return undefined;
    throw error;
  }
}

/** Requests that a command has open at once. */
const requestsMax = 32;

export async function list(options: ServiceOptions): Promise<void> {
  const client = connect(options);
  const services = await client
    .json<Record<string, readonly string[]>>("GET", `/v1/catalog/services${datacenterQuery(options)}`)
    .catch(explainDatacenter(options));
  // The catalog ignores case: Web and web return the same instances.
  const names = new Map(Object.keys(services).map((name) => [name.toLowerCase(), name]));
  const entries = await inBatches([...names.values()], (name) =>
    client.json<readonly HealthEntry[]>("GET", healthPath(name, options)),
  );
  const found = entries.flat().map(instanceOf);
  const announced = await publicAddressesOf(client, found);
  const instances = found.map((instance) => {
    const own = announced?.filter(({ address }) => instance.public?.includes(address)) ?? [];
    const ways = own.flatMap(({ announcers }) => announcers).filter(({ node }) => node === instance.node);
    return { ...instance, ...(own.length > 0 && { announces: [...new Set(ways.map(({ by }) => by))] }) };
  });
  const isAnyPublic = instances.some((each) => "public" in each);
  const isAnyVirtual = instances.some((each) => "virtual" in each);
  print(options, instances, () =>
    table(
      [
        "SERVICE",
        ...(isAnyVirtual ? ["VIRTUAL"] : []),
        ...(isAnyPublic ? ["PUBLIC", "ANNOUNCES"] : []),
        "ID",
        "NODE",
        "ADDRESS",
        "PORT",
        "TAGS",
        "STATUS",
      ],
      instances.map(({ service, virtual, id, node, address, port, ports, tags, status, ...rest }) => [
        service,
        ...(isAnyVirtual ? [virtual ?? ""] : []),
        ...(isAnyPublic ? [rest.public?.join(",") ?? "", rest.announces?.join(",") ?? ""] : []),
        id,
        node,
        address,
        ports?.map((each) => `${each.name}:${each.port}`).join(",") ?? port,
        tags.join(","),
        status,
      ]),
    ),
  );
}

export function instanceOf({ Node, Service, Checks }: HealthEntry) {
  return {
    service: Service.Service,
    id: Service.ID,
    node: Node.Node,
    address: Service.Address || Node.Address,
    port: Service.Port,
    ...virtualOf(Service),
    ...publicOf(Service),
    ...(Service.Ports && { ports: Service.Ports.map(({ Name, Port }) => ({ name: Name, port: Port })) }),
    tags: Service.Tags,
    status: severity[Math.max(0, ...Checks.map(({ Status }) => severity.indexOf(Status)))] ?? "critical",
  };
}

export function healthPath(name: string, options: ServiceOptions): string {
  return `/v1/health/service/${encodeURIComponent(name)}${datacenterQuery(options)}`;
}

/** Each request has a connection of its own, and thousands at once would exceed the limits of both ends. */
export async function inBatches<T, R>(items: readonly T[], ask: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let at = 0; at < items.length; at += requestsMax)
    results.push(...(await Promise.all(items.slice(at, at + requestsMax).map(ask))));
  return results;
}

/** Replaces Consul's texts, which name neither the datacenter nor a fix. */
export function explainDatacenter({ datacenter }: ServiceOptions): (error: unknown) => never {
  const action = `read datacenter ${JSON.stringify(datacenter)}`;
  return (error) => {
    if (messageOf(error).includes("No path to datacenter"))
      throw new FabricError(
        "CONTROL_LINK_NOT_FOUND",
        `${action}: there is no link to it; \`heddle link ls\` lists the links`,
      );
    if (messageOf(error).includes("Remote DC has no server"))
      throw new FabricError(
        "API_NO_DATACENTER",
        `${action}: its link has no data; \`heddle link ls\` shows why`,
      );
    throw error;
  };
}

function datacenterQuery({ datacenter }: ServiceOptions): string {
  return datacenter === undefined ? "" : `?dc=${encodeURIComponent(datacenter)}`;
}

export async function releaseAddress(text: string, options: RemoteOptions): Promise<void> {
  const address = parseIp(text);
  await connect(options).send(
    "DELETE",
    `/v1/heddle/public-addresses/released/${encodeURIComponent(address)}`,
  );
  print(options, { address }, () => `released ${address}: any service can get it now`);
}
