/**
 * Converts nodes, services and checks in Consul's catalog format (`/v1/catalog/register`, `/v1/txn`) to records, with
 * the same limits as for agents. Unsupported fields are rejected by name.
 */

import {
  type CheckRecord,
  cleanAddress,
  defaultAgentLimits,
  type NodeRecord,
  planCheck,
  planNode,
  planService,
  type ServiceRecord,
} from "../../../registry/index.ts";
import type { ContentReads } from "../../access/guarded-reads.ts";
import { assertDatacenterNamed } from "../../blocking/read-mode.ts";
import type { BodyFields } from "../../http/body-fields.ts";
import { badRequest } from "../../http/query.ts";
import { externalProbeType, readExternalProbe } from "./external-probe-body.ts";
import { asksForSidecar } from "./mesh-body.ts";
import { readService, readStatus } from "./service-body.ts";

/** Keeps the node's current id if the body has none. @throws API_BAD_REQUEST, REGISTRY_INVALID */
export function readNode(
  body: BodyFields,
  registry: ContentReads,
  defaults = { id: "", address: "" },
): NodeRecord {
  const name = body.name("node");
  assertDatacenterNamed(body.text("datacenter") ?? "", registry.datacenter);
  return planNode({
    name,
    id: body.text("id") || registry.node(name)?.id || defaults.id,
    address: cleanAddress(body.text("address") || defaults.address),
    datacenter: registry.datacenter,
    meta: body.textMap("nodemeta", "meta") ?? {},
    taggedAddresses: body.textMap("taggedaddresses") ?? {},
  });
}

/** Reads a service whose name is in the field `Service`. @throws API_BAD_REQUEST, API_UNSUPPORTED, REGISTRY_INVALID */
export function readCatalogService(body: BodyFields, node: string): ServiceRecord {
  const name = body.name("service", "name");
  if (name === "") throw badRequest("Must provide service name");
  if (asksForSidecar(body))
    throw badRequest(
      "Connect.SidecarService is not for the catalog; register the proxy as a separate service",
    );
  const { service } = planService(node, { ...readService(body, name), checks: [] }, defaultAgentLimits);
  // Go clients cannot omit the weights here, and send zeros instead.
  const isUnset = service.weights.passing === 0 && service.weights.warning === 0;
  return isUnset ? { ...service, weights: { passing: 1, warning: 1 } } : service;
}

/** Returns the record for an operation that needs only the ID. A reserved ID passes, so that it can be read and deleted. */
export function serviceWithId(node: string, id: string, name: string): ServiceRecord {
  return { ...planService(node, { name: "-" }, defaultAgentLimits).service, id, name };
}

/** Reads a check that an external program runs. @throws API_BAD_REQUEST, REGISTRY_INVALID */
export function readCatalogCheck(body: BodyFields, node: string): CheckRecord {
  const id = body.text("checkid", "id") || body.text("name") || "";
  const status = body.text("status") || "critical";
  const definition = {
    id,
    name: body.text("name") || id,
    notes: body.text("notes") ?? "",
    output: body.text("output") ?? "",
    status: readStatus(status),
    probe: { kind: "none" },
  } as const;
  const { record } = planCheck(node, definition, undefined, defaultAgentLimits);
  const externalProbe = readExternalProbe(body.object("definition"));
  return {
    ...record,
    ...(externalProbe && { externalProbe }),
    name: body.text("name") ?? "",
    serviceId: body.text("serviceid") ?? "",
    serviceName: body.text("servicename") ?? "",
    serviceTags: body.texts("servicetags") ?? [],
    type: body.text("type") || externalProbeType(externalProbe),
    interval: body.text("interval") ?? "",
    timeout: body.text("timeout") ?? "",
  };
}
