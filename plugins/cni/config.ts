/**
 * Parses the network configuration from standard input. The order of the checks gives the most useful error:
 * valid JSON (6), supported version (1), required keys (7), supported features (2, 7). config-keys.ts judges
 * all other keys. Source: SPEC.md sections 1 and 3.
 */
import * as z from "zod";
import {
  type Ip,
  type Mac,
  macToBytes,
  parseIp,
  parseIpWithPrefix,
  parseMac,
} from "../../base/addr/index.ts";
import { FabricError, messageOf } from "../../base/errors/index.ts";
import type { CniEnvironment } from "./environment.ts";
import { portMappings } from "./port-mappings.ts";
import { type CniVersion, cniVersions, isCniVersion, unnamedCniVersion } from "./version.ts";

export const pluginType = "heddle";

const dns = z.looseObject({
  nameservers: z.array(z.string()).optional(),
  domain: z.string().optional(),
  search: z.array(z.string()).optional(),
  options: z.array(z.string()).optional(),
});

const route = z.looseObject({ dst: z.string(), gw: z.string().optional() });

const attachments = z.array(z.looseObject({ containerID: z.string(), ifname: z.string() }));

const configSchema = z.looseObject({
  name: z
    .string()
    .regex(/^[a-zA-Z0-9][a-zA-Z0-9_.-]*$/, "must be letters, digits, dots, hyphens or underscores"),
  type: z.string().min(1),
  network: z.string().min(1).optional(),
  /** Same meaning as in the reference plugin `bridge`. Absent: true if the container has no default route yet. */
  isDefaultGateway: z.boolean().optional(),
  mtu: z.int().min(68).max(65_535).optional(),
  dns: dns.optional(),
  ipam: z
    .looseObject({
      type: z.string().optional(),
      network: z.string().min(1).optional(),
      routes: z.array(route).optional(),
    })
    .optional(),
  runtimeConfig: z
    .looseObject({
      ips: z.array(z.string()).nullish(),
      mac: z.string().nullish(),
      portMappings: portMappings.nullish(),
      /** A list by the CNI conventions; podman sends one per network. Other forms are ignored. */
      aliases: z
        .union([z.array(z.string()), z.record(z.string(), z.array(z.string()).nullable())])
        .nullish()
        .catch(null),
    })
    .nullish(),
  args: z.looseObject({ cni: z.looseObject({ ips: z.array(z.string()).nullish() }).nullish() }).nullish(),
  prevResult: z.looseObject({}).nullish(),
  "cni.dev/valid-attachments": attachments.nullish(),
  /** The same list, under the name that libcni 1.2 uses. */
  "cni.dev/attachments": attachments.nullish(),
});

export type CniConfig = z.infer<typeof configSchema> & { readonly cniVersion: CniVersion };

/** Capabilities of other plugins. They are refused, because Heddle would otherwise ignore them silently. */
const refusedCapabilities = ["bandwidth", "ipRanges"] as const;

const portmapCure = "move it and the capability portMappings to a chained plugin portmap";
/** Keys with which the reference plugins `portmap`, `bridge` and `firewall` restrict access, and their replacements. */
export const refusedRestrictions = {
  conditionsV4: portmapCure,
  conditionsV6: portmapCure,
  portIsolation: "replace it with a network policy",
  ingressPolicy: "replace it with an isolated network or a network policy",
};

/**
 * The only check for DEL: a container whose ADD was refused because of its configuration must still be
 * removable with it.
 * @throws CNI_UNDECODABLE, CNI_VERSION_UNSUPPORTED
 */
export function parseVersion(stdin: Uint8Array): CniVersion {
  return versionIn(parseObject(stdin));
}

/** @throws CNI_UNDECODABLE, CNI_VERSION_UNSUPPORTED, CNI_CONFIG_INVALID, CNI_FIELD_UNSUPPORTED */
export function parseConfig(stdin: Uint8Array): CniConfig {
  const value = parseObject(stdin);
  const cniVersion = versionIn(value);
  const parsed = configSchema.safeParse(value);
  if (!parsed.success) {
    const problems = parsed.error.issues.map(({ path, message }) => `${path.join(".") || "it"}: ${message}`);
    throw invalid(problems.join("; "));
  }
  const config = { ...parsed.data, cniVersion };
  refuseUnsupported(config);
  return config;
}

/** The version of the reply, whatever else is wrong with the configuration. */
export function versionOf(stdin: Uint8Array): CniVersion | undefined {
  try {
    const version = parseObject(stdin)["cniVersion"] || unnamedCniVersion;
    return typeof version === "string" && isCniVersion(version) ? version : undefined;
  } catch {
    return undefined;
  }
}

/** True when another plugin creates the interface and requests only addresses from Heddle. */
export function isDelegated(config: CniConfig): boolean {
  return config.type !== pluginType;
}

/** Requested addresses. In rising precedence: CNI_ARGS, `args.cni.ips`, capability `ips`. @throws CNI_CONFIG_INVALID */
export function requestedAddresses(config: CniConfig, environment: CniEnvironment): readonly Ip[] {
  const fromArgs = environment.args.get("IP");
  const texts =
    config.runtimeConfig?.ips ?? config.args?.cni?.ips ?? (fromArgs === undefined ? [] : fromArgs.split(","));
  return texts.map((text) =>
    parsed(`address ${JSON.stringify(text)}`, () =>
      text.includes("/") ? parseIpWithPrefix(text).ip : parseIp(text),
    ),
  );
}

/** The requested MAC: capability `mac`, else CNI_ARGS. @throws CNI_CONFIG_INVALID also for a group address */
export function requestedMac(config: CniConfig, environment: CniEnvironment): Mac | undefined {
  const text = config.runtimeConfig?.mac || environment.args.get("MAC");
  if (!text) return undefined;
  const mac = parsed("the MAC", () => parseMac(text));
  if (((macToBytes(mac)[0] ?? 0) & 1) === 1)
    throw invalid(`MAC ${mac} is a group address; use a unicast one`);
  return mac;
}

function parseObject(stdin: Uint8Array): Record<string, unknown> {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(stdin));
  } catch (cause) {
    const why = stdin.length === 0 ? "standard input is empty" : "standard input is not JSON";
    throw new FabricError("CNI_UNDECODABLE", `read the network configuration: ${why}`, { cause });
  }
  if (typeof value === "object" && value !== null && !Array.isArray(value))
    return value as Record<string, unknown>;
  throw new FabricError(
    "CNI_UNDECODABLE",
    "read the network configuration: standard input is not a JSON object",
  );
}

function versionIn(value: Readonly<Record<string, unknown>>): CniVersion {
  const version = value["cniVersion"] || unnamedCniVersion;
  if (typeof version !== "string" || !isCniVersion(version)) {
    throw new FabricError(
      "CNI_VERSION_UNSUPPORTED",
      `read the network configuration: cniVersion ${JSON.stringify(version)} is not supported; use one of ${cniVersions.join(", ")}`,
      { details: { supportedVersions: cniVersions } },
    );
  }
  return version;
}

function refuseUnsupported(config: CniConfig): void {
  const ipam = config.ipam?.type;
  if (isDelegated(config)) {
    if (ipam === pluginType) return;
    throw invalid(`neither type ${JSON.stringify(config.type)} nor ipam.type is "${pluginType}"`);
  }
  if (ipam !== undefined && ipam !== pluginType) {
    throw new FabricError(
      "CNI_FIELD_UNSUPPORTED",
      `read the network configuration: ipam.type ${JSON.stringify(ipam)} is not supported; omit it, because Heddle assigns the addresses`,
    );
  }
  for (const [key, cure] of Object.entries(refusedRestrictions)) {
    const isOff = ["null", "false", "[]", '""', '"open"'].includes(JSON.stringify(config[key] ?? null));
    if (!isOff) throw invalid(`key "${key}" restricts access, and Heddle cannot follow it; ${cure}`);
  }
  for (const name of refusedCapabilities) {
    const requested = config.runtimeConfig?.[name];
    if (requested === undefined || requested === null || Object.keys(requested).length === 0) continue;
    throw invalid(
      `runtimeConfig.${name} is not supported: ${JSON.stringify(requested).slice(0, 200)}; use a chained plugin such as bandwidth for it`,
    );
  }
}

function parsed<T>(what: string, parse: () => T): T {
  try {
    return parse();
  } catch (cause) {
    throw new FabricError("CNI_CONFIG_INVALID", `read the requested ${what}: ${messageOf(cause)}`, { cause });
  }
}

function invalid(why: string): FabricError {
  return new FabricError("CNI_CONFIG_INVALID", `read the network configuration: ${why}`);
}
