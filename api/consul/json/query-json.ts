/** Converts prepared queries to and from Consul's format. */
import {
  canonicalUuid,
  formatGoDuration,
  type QueryEntry,
  type QueryRecord,
} from "../../../registry/index.ts";
import type { BodyFields } from "../../http/body-fields.ts";
import { badRequest } from "../../http/query.ts";
import { orNull } from "./consul-json.ts";

export function queryJson(query: QueryEntry) {
  const settings = query.template ?? query.inactiveTemplate;
  return {
    ID: query.id,
    Name: query.name,
    Session: query.session,
    Token: "",
    Template: {
      Type: query.template?.kind ?? "",
      Regexp: settings?.regexp ?? "",
      RemoveEmptyTags: settings?.removeEmptyTags ?? false,
    },
    Service: {
      Service: query.service,
      Failover: {
        NearestN: query.failoverNearestN,
        Datacenters: orNull(query.failoverDatacenters),
        Targets: orNull(
          query.failoverTargets.map(({ peer, datacenter, service, tags }) => ({
            Peer: peer,
            Datacenter: datacenter,
            Partition: "",
            Namespace: "",
            ...(service !== undefined && { Service: service }),
            ...(tags && { Tags: tags }),
          })),
        ),
      },
      OnlyPassing: query.onlyPassing,
      IgnoreCheckIDs: orNull(query.ignoreCheckIds),
      Near: query.near,
      Tags: orNull(query.tags),
      NodeMeta: orNull(query.nodeMeta),
      ServiceMeta: orNull(query.serviceMeta),
      Connect: query.connect,
    },
    DNS: { TTL: query.dnsTtlMs === 0 ? "" : formatGoDuration(query.dnsTtlMs) },
    CreateIndex: query.createIndex,
    ModifyIndex: query.modifyIndex,
  };
}

/** @throws API_BAD_REQUEST */
export function readQuery(body: BodyFields): Omit<QueryRecord, "id"> {
  const service = body.object("service");
  const name = service?.text("service") ?? "";
  if (!service || name === "") throw badRequest("Must provide a Service name to query");
  return {
    name: body.text("name") ?? "",
    session: canonicalUuid(body.text("session") ?? ""),
    ...readTemplate(body.object("template")),
    service: name,
    connect: service.boolean("connect") ?? false,
    onlyPassing: service.boolean("onlypassing") ?? false,
    tags: service.texts("tags") ?? [],
    nodeMeta: service.textMap("nodemeta") ?? {},
    serviceMeta: service.textMap("servicemeta") ?? {},
    ignoreCheckIds: service.texts("ignorecheckids") ?? [],
    near: service.text("near") ?? "",
    ...readFailover(service.object("failover")),
    dnsTtlMs: readTtl(body.object("dns")),
  };
}

function readTemplate(body: BodyFields | undefined): Pick<QueryRecord, "template" | "inactiveTemplate"> {
  const kind = body?.text("type") ?? "";
  const regexp = body?.text("regexp") ?? "";
  const removeEmptyTags = body?.boolean("removeemptytags") ?? false;
  if (kind === "name_prefix_match") return { template: { kind, regexp, removeEmptyTags } };
  if (kind !== "") throw badRequest(`Bad template: unsupported Template.Type '${kind}'`);
  return regexp !== "" || removeEmptyTags ? { inactiveTemplate: { regexp, removeEmptyTags } } : {};
}

function readFailover(
  body: BodyFields | undefined,
): Pick<QueryRecord, "failoverNearestN" | "failoverDatacenters" | "failoverTargets"> {
  const failoverNearestN = body?.number("nearestn") ?? 0;
  const failoverDatacenters = body?.texts("datacenters") ?? [];
  const failoverTargets = (body?.list("targets") ?? []).map((target) => {
    const service = target.text("service");
    const tags = target.texts("tags");
    return {
      peer: target.text("peer") ?? "",
      datacenter: target.text("datacenter") ?? "",
      ...(service && { service }),
      ...(tags && { tags }),
    };
  });
  if (!Number.isInteger(failoverNearestN) || failoverNearestN < 0)
    throw badRequest(`Bad NearestN '${failoverNearestN}', must be >= 0`);
  if (failoverTargets.length > 0 && (failoverNearestN > 0 || failoverDatacenters.length > 0))
    throw badRequest("Targets cannot be populated with NearestN or Datacenters");
  if (failoverTargets.some(({ peer, datacenter }) => peer !== "" && datacenter !== ""))
    throw badRequest("Failover targets cannot have both Peer and Datacenter");
  return { failoverNearestN, failoverDatacenters, failoverTargets };
}

function readTtl(body: BodyFields | undefined): number {
  const ttlMs = body?.durationMs("ttl") ?? 0;
  if (ttlMs < 0) throw badRequest(`DNS TTL '${body?.text("ttl")}', must be >=0`);
  return ttlMs;
}
