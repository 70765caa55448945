/**
 * Reads `Kind`, `Proxy` and `Connect` of a registration. They are stored, returned and available to filters, for
 * users who run their own mesh beside the registry. Heddle starts no proxy, so a service that asks for one of Consul's
 * automatic sidecars is registered without it, with a warning.
 */
import type { ServiceDefinition } from "../../../registry/index.ts";
import type { BodyFields } from "../../http/body-fields.ts";
import { badRequest } from "../../http/query.ts";
import { isEmpty } from "./field-rules.ts";
import { readProxy } from "./proxy-body.ts";

const kinds = ["connect-proxy", "mesh-gateway", "terminating-gateway", "ingress-gateway", "api-gateway"];
const connectFields = new Set(["native", "sidecarservice"]);

/** @throws API_BAD_REQUEST */
export function readMesh(
  body: BodyFields,
  name: string,
): Pick<ServiceDefinition, "kind" | "proxy" | "connectNative"> {
  const kind = body.text("kind") ?? "";
  if (kind !== "" && !kinds.includes(kind))
    throw badRequest(`Invalid service kind ${JSON.stringify(kind)}: one of ${kinds.join(", ")}, or none`);
  const connect = body.object("connect");
  connect?.refuseUnknown(connectFields, isEmpty);
  const native = connect?.boolean("native") ?? false;
  const proxy = readProxy(body.object("proxy"));
  if (kind === "connect-proxy") {
    if (!proxy?.["DestinationServiceName"])
      throw badRequest("Proxy.DestinationServiceName must be non-empty for Connect proxy services");
    if (!body.number("port")) throw badRequest(`Port must be set for a Connect proxy (service ${name})`);
    if (native) throw badRequest("A Proxy cannot also be Connect Native, only typical services");
  }
  return {
    ...(kind !== "" && { kind }),
    ...(proxy && { proxy }),
    ...(native && { connectNative: true }),
  };
}

export function asksForSidecar(body: BodyFields): boolean {
  return body.object("connect")?.block("sidecarservice") !== undefined;
}
