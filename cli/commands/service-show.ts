/** `heddle service show NAME`: the instances of a service with their containers, and their checks with output and age. */
import { isIP } from "node:net";
import type { ApiClient, CheckShape } from "../../api/index.ts";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { printable } from "../../base/files/index.ts";
import { nameInTenant } from "../../base/tenancy/index.ts";
import { count, shellWord, someOf } from "../../base/text/index.ts";
import type { PublicAddressShape } from "../../features/index.ts";
import { registrarMeta } from "../../registry/index.ts";
import { connect } from "../connection.ts";
import { print } from "../print.ts";
import { tenantOfToken } from "../token-tenant.ts";
import { ageOf, checkOf, datedChecks, outputOf, severity } from "./check.ts";
import {
  explainDatacenter,
  type HealthEntry,
  healthPath,
  inBatches,
  instanceOf,
  publicAddressesOf,
  type ServiceOptions,
} from "./service.ts";

interface Instance extends ReturnType<typeof instanceOf> {
  readonly container?: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly checks: readonly CheckShape[];
}

const outputLinesMax = 5;
const ownMeta: readonly string[] = Object.values(registrarMeta);

export async function show(name: string, options: ServiceOptions): Promise<void> {
  const client = connect(options);
  const { entries, isLinked } = await entriesOf(client, name, options);
  // Times of checks and holders of addresses are known only in their own datacenter.
  const dated = isLinked ? [] : await datedChecks(client, { service: name });
  const byId = new Map(dated?.map((check) => [`${check.node}/${check.id}`, check]));
  const instances = await inBatches(entries, async (entry): Promise<Instance> => {
    const container =
      nameInId(entry) ?? (isLinked ? undefined : await containerAt(client, entry.Service.Address));
    return {
      ...instanceOf(entry),
      ...(container !== undefined && { container }),
      meta: entry.Service.Meta,
      checks: entry.Checks.map((check) => byId.get(`${check.Node}/${check.CheckID}`) ?? checkOf(check)),
    };
  });
  instances.sort((a, b) => severity.indexOf(b.status) - severity.indexOf(a.status));
  const service = instances[0]?.service ?? name;
  const announced = await publicAddressesOf(client, instances);
  print(options, { service, ...(announced && { public: announced }), instances }, () =>
    [heading(service, instances, announced), ...instances.map(instanceText)].join("\n\n"),
  );
}

/** @throws CLI_NOT_FOUND, REGISTRY_PERMISSION_DENIED */
async function entriesOf(client: ApiClient, name: string, options: ServiceOptions) {
  const { body, headers } = await client
    .send("GET", healthPath(name, options))
    .catch(explainDatacenter(options));
  const entries = JSON.parse(body.toString()) as readonly HealthEntry[];
  if (entries.length > 0) return { entries, isLinked: headers["x-consul-translate-addresses"] === "true" };
  const action = `show service ${JSON.stringify(name)}`;
  const where = options.datacenter === undefined ? "" : ` --datacenter ${shellWord(options.datacenter)}`;
  const tenant = await tenantOfToken(client);
  if (tenant !== undefined && nameInTenant(tenant, name) !== name)
    throw new FabricError(
      "CLI_NOT_FOUND",
      `${action}: the services of tenant ${tenant} begin with "${tenant}-"; try \`heddle service show ${shellWord(nameInTenant(tenant, name))}${where}\``,
    );
  if (headers["x-consul-results-filtered-by-acls"] === "true")
    throw new FabricError(
      "REGISTRY_PERMISSION_DENIED",
      `${action}: the token may not read its instances; use one with service:read and node:read`,
    );
  throw new FabricError(
    "CLI_NOT_FOUND",
    `${action}: it has no instance; \`heddle service ls${where}\` lists the services`,
  );
}

/** The Docker registrar's IDs are `NODE:CONTAINER:PORT`, unless a label sets another. */
function nameInId({ Node, Service }: HealthEntry): string | undefined {
  const [node, name] = Service.ID.split(":");
  return Service.Meta[registrarMeta.container] !== undefined && node === Node.Node ? name : undefined;
}

/** Returns undefined also if the token or the server's release does not allow the question. */
async function containerAt(client: ApiClient, address: string): Promise<string | undefined> {
  if (!isIP(address)) return undefined;
  try {
    const holder = await client.json<{ readonly container?: { readonly name: string } }>(
      "GET",
      `/v1/heddle/addresses/${address}`,
    );
    return holder.container?.name;
  } catch (error) {
    if (isFabricError(error)) return undefined;
    throw error;
  }
}

function heading(
  service: string,
  instances: readonly Instance[],
  announced: readonly PublicAddressShape[] = [],
): string {
  const states = [...Map.groupBy(instances, ({ status }) => status)].map(
    ([status, some]) => `${some.length} ${status}`,
  );
  const addresses = [...new Set(instances.flatMap(({ virtual }) => virtual ?? []))];
  return [
    `service ${printable(service)}: ${count(instances.length, "instance")}, ${states.join(", ")}`,
    ...field("address", addresses.join(", ")),
    ...[...new Set(instances.flatMap((each) => each.public ?? []))].flatMap((address) =>
      field("public", address + announcersText(announced.find((each) => each.address === address))),
    ),
  ].join("\n");
}

function announcersText(entry: PublicAddressShape | undefined): string {
  if (!entry) return "";
  const ways = [...Map.groupBy(entry.announcers, ({ by }) => by)].map(
    ([by, some]) => `by ${by.toUpperCase()} from ${someOf(some.map(({ node }) => node))}`,
  );
  const state = ways.length > 0 ? `announced ${ways.join(" and ")}` : "not announced";
  return `, ${state}${entry.problem === undefined ? "" : `: ${entry.problem}`}`;
}

function instanceText({
  id,
  status,
  node,
  container,
  address,
  port,
  ports,
  tags,
  meta,
  checks,
}: Instance): string {
  const pairs = Object.entries(meta).filter(([key]) => !ownMeta.includes(key));
  return [
    `${printable(id)} on ${printable(node)}: ${status}`,
    ...field("container", container),
    ...field("address", port === 0 ? address : `${address.includes(":") ? `[${address}]` : address}:${port}`),
    ...field("ports", ports?.map((each) => `${each.name}:${each.port}`).join(", ")),
    ...field("tags", tags.join(", ")),
    ...field("meta", pairs.map(([key, value]) => `${key}=${value}`).join(", ")),
    ...checks.flatMap(checkLines),
  ].join("\n");
}

function checkLines(check: CheckShape): readonly string[] {
  const age = ageOf(check);
  const lines = outputOf(check)
    .split(/\r?\n/)
    .filter((line) => line.trim() !== "");
  const more = lines.length - outputLinesMax;
  return [
    ...field("check", `${check.id}: ${check.status}${age === undefined ? "" : ` for ${age}`}`),
    ...lines.slice(0, outputLinesMax).flatMap((line) => field("", `  ${line}`)),
    ...field("", more > 0 ? `  … and ${count(more, "more line")} in --json` : undefined),
  ];
}

function field(name: string, value: string | undefined): readonly string[] {
  return value ? [`  ${name.padEnd(11)}${printable(value)}`] : [];
}
