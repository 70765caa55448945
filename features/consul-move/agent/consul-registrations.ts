/**
 * Reads the services and checks of this host's Consul agent. Its API has the services and the status of the checks. Only its data
 * directory has the definitions of checks, and only of those that were registered through the API.
 */
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { BodyFields, readCheck, readService } from "../../../api/index.ts";
import { parseJson } from "../../../base/text/index.ts";
import {
  type CheckDefinition,
  type CheckStatus,
  isMaintenanceCheck,
  type ServiceDefinition,
} from "../../../registry/index.ts";
import { type ConsulApi, type Json, pick, read, serviceFields, withoutZeros } from "../consul-api.ts";
import { type Loss, loss } from "../messages.ts";
import { orReason } from "../refusals.ts";

export interface ConsulService {
  readonly kind: string;
  /** The service itself speaks the protocol of the mesh. */
  readonly isNative: boolean;
  /** The reason if Heddle cannot read the service. */
  readonly definition: ServiceDefinition | string;
}

export interface ConsulCheck {
  readonly serviceId: string;
  readonly status: CheckStatus;
  readonly output: string;
  /** Undefined if the data directory has none, and the reason if Heddle cannot read it. */
  readonly definition: CheckDefinition | string | undefined;
}

export interface ConsulRegistrations {
  readonly services: ReadonlyMap<string, ConsulService>;
  readonly checks: ReadonlyMap<string, ConsulCheck>;
  /** The tokens of the entries in the data directory, by `service ID` and `check ID`. */
  readonly stored: ReadonlyMap<string, string>;
}

const servicesShape = z.record(
  z.string(),
  z.looseObject({ Service: z.string(), Kind: z.string().default("") }),
);
const checksShape = z.record(
  z.string(),
  z.object({
    Name: z.string(),
    Notes: z.string(),
    Output: z.string(),
    ServiceID: z.string(),
    Status: z.enum(["passing", "warning", "critical"]),
  }),
);
const Token = z.string().default("");
const storedService = z.object({
  Token,
  Service: z.object({ ID: z.string() }),
});
const storedCheck = z.object({
  Token,
  Check: z.object({ CheckID: z.string() }),
  ChkType: z.looseObject({}).nullable(),
});

/** @throws MOVE_CONSUL_UNREACHABLE, MOVE_REQUEST_REFUSED */
export async function readRegistrations(consul: ConsulApi, dataDir: string): Promise<ConsulRegistrations> {
  // Services first, so that none lacks the checks with which it was registered.
  const services = await read(consul, "/v1/agent/services", servicesShape);
  const checks = await read(consul, "/v1/agent/checks", checksShape);
  const serviceFiles = await readFolder(join(dataDir, "services"), storedService);
  const checkFiles = await readFolder(join(dataDir, "checks"), storedCheck);
  const types = new Map(checkFiles.map(({ Check, ChkType }) => [Check.CheckID, ChkType]));
  const serviceOf = (json: Json & { readonly Service: string; readonly Kind: string }): ConsulService => ({
    kind: json.Kind,
    isNative: Object(json["Connect"]).Native === true,
    definition: orReason(() => readService(BodyFields.of(pick(json, ...serviceFields), ""), json.Service)),
  });
  const checkOf = (id: string, check: (typeof checks)[string]): ConsulCheck => {
    const { Name: name, Notes: notes, Output: output, Status: status, ServiceID: serviceId } = check;
    const type = types.get(id);
    const common = { id, name, notes, status, output };
    const definition = isMaintenanceCheck({ id })
      ? { ...common, probe: { kind: "none" } as const }
      : type && orReason(() => ({ ...readCheck(BodyFields.of(probeFields(type), "")), ...common }));
    return { serviceId, status, output, definition: definition ?? undefined };
  };
  return {
    services: new Map(Object.entries(services).map(([id, json]) => [id, serviceOf(json)])),
    checks: new Map(Object.entries(checks).map(([id, json]) => [id, checkOf(id, json)])),
    stored: new Map([
      ...serviceFiles.map(({ Service, Token }) => [`service ${Service.ID}`, Token] as const),
      ...checkFiles.map(({ Check, Token }) => [`check ${Check.CheckID}`, Token] as const),
    ]),
  };
}

/** Returns the entries whose token Consul no longer knows. Its agent cannot write their changes to the catalog. */
export async function withRevokedToken(
  consul: ConsulApi,
  { stored }: ConsulRegistrations,
): Promise<Set<string>> {
  const revoked = new Set<string>();
  for (const token of new Set(stored.values()))
    if (token && (await consul.request("GET", "/v1/acl/token/self", undefined, token)).status === 403)
      revoked.add(token);
  return new Set(stored.keys().filter((subject) => revoked.has(stored.get(subject) ?? "")));
}

const catalogShape = z.object({ Services: z.record(z.string(), z.unknown()).nullable() }).nullable();

/** Returns a loss for each service that Consul's ACLs keep out of its catalog. Heddle would publish it. */
export async function unpublished(
  consul: ConsulApi,
  node: string,
  { services }: ConsulRegistrations,
): Promise<Loss[]> {
  const found = await read(consul, `/v1/catalog/node/${encodeURIComponent(node)}`, catalogShape);
  const missing = [...services.keys()].filter((id) => !Object.hasOwn(found?.Services ?? {}, id));
  return missing.map((id) =>
    loss(
      "further-services",
      `service ${id} is not in Consul's catalog, and would appear; wait a minute if it is new, or else check its token`,
    ),
  );
}

/** The files have every field, also those that this release of Heddle does not know. `H2PingUseTLS` defaults to true. */
function probeFields(type: Json): Json {
  return { ...(withoutZeros(type) as Json), ...(type["H2PING"] ? pick(type, "H2PingUseTLS") : {}) };
}

/** Leaves out the files that cannot be read. Their checks then have no definition, which the copy reports. */
async function readFolder<T>(folder: string, shape: z.ZodType<T>): Promise<T[]> {
  const found: T[] = [];
  for (const entry of await readdir(folder, { withFileTypes: true }).catch(() => [])) {
    if (!entry.isFile() || entry.name.endsWith(".tmp")) continue;
    const { data } = shape.safeParse(
      parseJson(await readFile(join(folder, entry.name), "utf8").catch(() => "")),
    );
    if (data) found.push(data);
  }
  return found;
}
