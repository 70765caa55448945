/**
 * Reads labels and variables as fields of services. There are two equivalent naming schemes:
 *
 *   heddle.service=web          SERVICE_NAME=web             the service
 *   heddle.service.80=web       SERVICE_80_NAME=web          the service on that port
 *   heddle.tags=a,b             SERVICE_TAGS=a,b             of all its services
 *   heddle.service.80.tags=a    SERVICE_80_TAGS=a            of that one
 *   heddle.check.http=/up       SERVICE_CHECK_HTTP=/up
 *   heddle.meta.zone=eu         SERVICE_ZONE=eu
 *
 * Names with `heddle.` are valid in labels only. Registrator's names are valid in labels and in the
 * environment, and labels take precedence; requests.ts has removed those that do not count. If both schemes set a field, Heddle's applies. Other modules
 * interpret the values.
 *
 * Applications have variables named `SERVICE_…` too, and keep secrets in them, whereas every node can read the catalog.
 * So a variable counts only as far as the container has chosen Registrator's convention.
 */
import { defaultAgentLimits, preferKey } from "../../../registry/index.ts";
import { portOf } from "./facts.ts";

type Settings = Readonly<Record<string, string>>;

export type Fields = ReadonlyMap<string, string>;

export interface ServiceFields {
  readonly common: Fields;
  /** Fields by port, for example `80/tcp`. */
  readonly byPort: ReadonlyMap<string, Fields>;
  /** A label of Heddle or a setting of Registrator names a service. */
  readonly isNamed: boolean;
  /** The service's name uses Registrator's scheme, whose rules for several ports then apply. */
  readonly asRegistrator: boolean;
  /** True if variables have become metadata. */
  readonly hasMetaVariables: boolean;
  /** Unknown names with one of the supported prefixes. */
  readonly unknown: readonly string[];
}

const plainFields = new Set(["name", "id", "tags", "port", "network", "ignore", "prefer"]);
const checkFields = new Set([
  "http",
  "https",
  "tcp",
  "ttl",
  "script",
  "docker",
  "interval",
  "timeout",
  "method",
  "tls-skip-verify",
  "status",
  "success-before-passing",
  "failures-before-warning",
  "failures-before-critical",
  "deregister",
]);
/** Registrator's names that differ from Heddle's. */
const registratorChecks: Readonly<Record<string, string>> = {
  http_method: "method",
  https_method: "method",
  initial_status: "status",
  deregister_after: "deregister",
  tls_skip_verify: "tls-skip-verify",
  cmd: "",
  grpc: "",
  grpc_use_tls: "",
};

/** Registrator's names with a meaning of their own; all others are metadata. */
const settingName = /^SERVICE_(\d+_)?(NAME|ID|TAGS|IGNORE|CHECK_.*)$/i;
const secretName = /KEY|PASS|PWD|SECRET|TOKEN|CREDENTIAL|PRIVATE|AUTH|ACCOUNT|JWT|SALT|BASE64|HEX|DSN/i;
const urlWithPassword = /:\/\/[^/]*@/;

class FieldTable {
  readonly common = new Map<string, string>();
  readonly byPort = new Map<string, Map<string, string>>();

  set(port: string | undefined, field: string, value: string): void {
    if (port === undefined) this.common.set(field, value);
    else {
      const fields = this.byPort.get(port) ?? new Map<string, string>();
      this.byPort.set(port, fields.set(field, value));
    }
  }
}

export function readFields(labels: Settings, environment: Settings): ServiceFields {
  const names = (settings: Settings, pattern: RegExp) =>
    Object.entries(settings).some(([key, value]) => value !== "" && pattern.test(key));
  const hasRegistratorName = names({ ...environment, ...labels }, /^SERVICE_(\d+_)?(NAME|name)$/);
  const isNamed = hasRegistratorName || names(labels, /^heddle\.service(\.[^.]+(\.name)?)?$/);
  const asRegistrator = hasRegistratorName && labels["heddle.service"] === undefined;
  const variables = Object.entries(environment).filter(([name, value]) => {
    if (!name.startsWith("SERVICE_")) return false;
    if (settingName.test(name)) return isNamed || /_IGNORE$/i.test(name);
    return asRegistrator && isFitForMetadata(name, value);
  });
  const table = new FieldTable();
  const unknown: string[] = [];
  for (const [name, value] of [...variables, ...Object.entries(labels)])
    if (name.startsWith("SERVICE_") && !readRegistrator(table, name.slice("SERVICE_".length), value))
      unknown.push(name);
  for (const [name, value] of Object.entries(labels))
    if (name.startsWith("heddle.") && !readHeddle(table, name.slice("heddle.".length), value))
      unknown.push(name);
  const hasMetaVariables = variables.some(([name]) => !settingName.test(name));
  return { common: table.common, byPort: table.byPort, isNamed, asRegistrator, hasMetaVariables, unknown };
}

/** Returns a setting that is meant as a check, which the service would lack. */
export function unknownCheckOf({ unknown }: ServiceFields): string | undefined {
  return unknown.find((name) => /[._]check([._]|$)/i.test(name));
}

export function isIgnored(fields: Fields): boolean {
  const value = fields.get("ignore") ?? "";
  return value !== "" && !/^(false|0|no|off)$/i.test(value);
}

export function publishesVariables(labels: Settings, environment: Settings): boolean {
  const { common, hasMetaVariables } = readFields(labels, environment);
  return hasMetaVariables && !isIgnored(common);
}

/** An application may have SERVICE_NAME for its own purposes, so likely secrets are left out. A label can set any field. */
function isFitForMetadata(name: string, value: string): boolean {
  return (
    Buffer.byteLength(value) <= defaultAgentLimits.metaValueBytesMax &&
    !secretName.test(name) &&
    !urlWithPassword.test(value)
  );
}

function readHeddle(table: FieldTable, name: string, value: string): boolean {
  if (name === "service") {
    table.set(undefined, "name", value);
    return true;
  }
  // These are no fields of a service.
  if (name === "accept" || name === "from-image") return true;
  const [, spec, rest] = /^service\.([^.]+)(?:\.(.+))?$/.exec(name) ?? [];
  if (spec === undefined) return setKnown(table, undefined, name, value);
  const [port] = portOf(spec);
  return port !== undefined && setKnown(table, `${port.number}/${port.protocol}`, rest ?? "name", value);
}

function setKnown(table: FieldTable, port: string | undefined, field: string, value: string): boolean {
  const known = field.startsWith("check.")
    ? checkFields.has(field.slice("check.".length))
    : plainFields.has(field) || /^meta\../.test(field);
  if (known && !(port !== undefined && (field === "port" || field === "network")))
    table.set(port, field === "prefer" ? `meta.${preferKey}` : field, value);
  return known;
}

function readRegistrator(table: FieldTable, name: string, value: string): boolean {
  const [, digits, rest = name] = /^(\d{1,5})_(.+)$/.exec(name) ?? [];
  const [port] = digits === undefined ? [] : portOf(digits);
  if (digits !== undefined && !port) return false;
  const word = rest.toLowerCase();
  const spec = port && `${port.number}/${port.protocol}`;
  if (["name", "id", "tags", "ignore"].includes(word)) {
    table.set(spec, word, value);
    return true;
  }
  if (!word.startsWith("check_")) {
    table.set(spec, `meta.${word}`, value);
    return true;
  }
  const check = word.slice("check_".length);
  const ours = registratorChecks[check] ?? check;
  if (!checkFields.has(ours)) return false;
  table.set(spec, `check.${ours}`, value);
  return true;
}
