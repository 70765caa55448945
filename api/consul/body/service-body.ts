/**
 * Converts Consul's registration bodies to definitions of the registry. Unsupported fields are rejected by name,
 * because a check that never runs would make a service look healthy or dead.
 */
import { type CheckDefinition, type CheckStatus, healthLimits, probeFields } from "../../../health/index.ts";
import {
  cleanAddress,
  type NamedPort,
  registrationWarnings,
  type ServiceDefinition,
  type TaggedAddress,
} from "../../../registry/index.ts";
import type { BodyFields } from "../../http/body-fields.ts";
import { badRequest } from "../../http/query.ts";
import { present } from "./field-rules.ts";
import { asksForSidecar, readMesh } from "./mesh-body.ts";
import { readProbe } from "./probe-body.ts";

/** Fields of Consul's responses that are accepted, so that clients can send a response back. */
const echoed = ["namespace", "partition", "peername", "datacenter", "createindex", "modifyindex"];
/** Definition files contain it, and people send them as they are. The token of the request applies, as in Consul. */
const ignored = ["token"];
const serviceFields = new Set([
  ...ignored,
  "id",
  "name",
  "service",
  "tags",
  "address",
  "port",
  "ports",
  "meta",
  "weights",
  "taggedaddresses",
  "check",
  "checks",
  "enabletagoverride",
  "kind",
  "proxy",
  "connect",
  "socketpath",
  "locality",
  "contenthash",
  ...echoed,
]);
const localityFields = new Set(["region", "zone"]);
const weightFields = new Set(["passing", "warning"]);
const taggedAddressFields = new Set(["address", "port"]);
const portFields = new Set(["name", "port", "default"]);
const checkFields = new Set([
  ...ignored,
  "id",
  "checkid",
  "name",
  "status",
  "notes",
  "output",
  "serviceid",
  "node",
  "type",
  "definition",
  "interval",
  "timeout",
  "ttl",
  "aliasnode",
  "aliasservice",
  "successbeforepassing",
  "failuresbeforewarning",
  "failuresbeforecritical",
  "deregistercriticalserviceafter",
  "outputmaxsize",
  "exposedport",
  "osservice",
  "script",
  "proxyhttp",
  "proxygrpc",
  "servicename",
  "servicetags",
  ...echoed,
  ...probeFields,
]);

/** @throws API_BAD_REQUEST, API_UNSUPPORTED */
export function readService(body: BodyFields, name = body.name("name")): ServiceDefinition {
  if (name === "") throw badRequest("Missing service name");
  body.refuseUnknown(serviceFields);
  const mesh = readMesh(body, name);
  const id = body.text("id");
  const check = body.object("check");
  const checks = [...(check ? [check] : []), ...body.list("checks")].filter((one) => !one.isEmpty);
  const weights = body.object("weights");
  weights?.refuseUnknown(weightFields);
  return {
    ...(id !== undefined && id !== "" && { id }),
    name,
    ...mesh,
    ...present({ socketPath: body.text("socketpath"), locality: readLocality(body.object("locality")) }),
    tags: body.texts("tags") ?? [],
    address: cleanAddress(body.text("address") ?? ""),
    port: body.number("port") ?? 0,
    ports: body.list("ports").map(readPort),
    meta: body.textMap("meta") ?? {},
    enableTagOverride: body.boolean("enabletagoverride") ?? false,
    taggedAddresses: Object.fromEntries(body.objects("taggedaddresses").map(readTaggedAddress)),
    weights: { passing: weights?.number("passing") ?? 1, warning: weights?.number("warning") ?? 1 },
    checks: checks.map(readCheck),
  };
}

/** Returns one sentence per part of an accepted registration that will not work. */
export function serviceWarnings(body: BodyFields): readonly string[] {
  const name = body.name("name");
  const sidecar = `service ${JSON.stringify(name)} is registered without its sidecar: Heddle starts no proxy; register yours as a separate service`;
  const service = { name, address: cleanAddress(body.text("address") ?? ""), meta: body.textMap("meta") };
  return [...registrationWarnings(service), ...(asksForSidecar(body) ? [sidecar] : [])];
}

/** @throws API_BAD_REQUEST, API_UNSUPPORTED */
export function readCheck(body: BodyFields): CheckDefinition {
  body.refuseUnknown(checkFields);
  const status = body.text("status");
  // Consul's agents store their default with every check.
  const outputMaxBytes = body.number("outputmaxsize") ?? 0;
  const thresholds = {
    successBeforePassing: body.number("successbeforepassing"),
    failuresBeforeWarning: body.number("failuresbeforewarning"),
    failuresBeforeCritical: body.number("failuresbeforecritical"),
    deregisterCriticalServiceAfterMs: body.durationMs("deregistercriticalserviceafter"),
  };
  const texts = {
    id: body.text("checkid", "id"),
    name: body.text("name"),
    notes: body.text("notes"),
    output: body.text("output"),
  };
  return {
    ...present(texts),
    ...present(thresholds),
    ...(outputMaxBytes > 0 && outputMaxBytes < healthLimits.outputMaxBytes && { outputMaxBytes }),
    ...(status !== undefined && status !== "" && { status: readStatus(status) }),
    probe: readProbe(body),
  };
}

/** @throws API_BAD_REQUEST */
export function readStatus(text: string): CheckStatus {
  if (text === "passing" || text === "warning" || text === "critical") return text;
  throw badRequest(`Invalid check status: '${text}'`);
}

function readLocality(fields: BodyFields | undefined): ServiceDefinition["locality"] {
  fields?.refuseUnknown(localityFields);
  const region = fields?.text("region") ?? "";
  const zone = fields?.text("zone") ?? "";
  return region === "" && zone === "" ? undefined : { region, zone };
}

function readPort(fields: BodyFields): NamedPort {
  fields.refuseUnknown(portFields);
  return {
    name: fields.text("name") ?? "",
    port: fields.number("port") ?? 0,
    isDefault: fields.boolean("default") ?? false,
  };
}

function readTaggedAddress([name, fields]: readonly [string, BodyFields]): [string, TaggedAddress] {
  fields.refuseUnknown(taggedAddressFields);
  return [name, { address: cleanAddress(fields.text("address") ?? ""), port: fields.number("port") ?? 0 }];
}
