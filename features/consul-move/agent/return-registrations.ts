/** Makes the registrations of this host's Consul agent equal to Heddle's, for the way back. */
import { hash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { isFabricError } from "../../../base/errors/index.ts";
import {
  type CheckRecord,
  isInternal,
  isMaintenanceCheck,
  type RegisteredCheck,
  registrarMeta,
} from "../../../registry/index.ts";
import { type ConsulApi, isSame, type Json, write } from "../consul-api.ts";
import { note } from "../messages.ts";
import { type ConsulRegistrations, withRevokedToken } from "./consul-registrations.ts";
import { checkJson, serviceJson } from "./definition-json.ts";
import type { OwnRegistrations } from "./import-registrations.ts";
import { RegistrationsPlan, splitSubject } from "./registrations-plan.ts";

/** @param earlier the entries that were on both sides, so that Heddle's lack of one means that it was deregistered */
export async function planReturn(
  api: ConsulApi,
  node: string,
  consul: ConsulRegistrations,
  { state }: OwnRegistrations,
  earlier: readonly string[],
): Promise<RegistrationsPlan> {
  const plan = new RegistrationsPlan();
  const { services, checks, lose } = plan;
  const revoked = await withRevokedToken(api, consul);
  /** Consul keeps the token of a registration for its own later writes, so an entry keeps its token while that is valid. */
  const step = (subject: string, path: string, body?: Json) => {
    const put = (token?: string) => write(api, "PUT", `/v1/agent/${path}`, body, token);
    const orOwnToken = (error: unknown) =>
      isFabricError(error) && error.details["status"] === 403 ? put() : Promise.reject(error);
    plan.step(subject, () => put(consul.stored.get(subject) || undefined).catch(orOwnToken));
  };
  // Registrator's services are not copies, and the proxies of the mesh never moved.
  const ofApi = consul.stored
    .keys()
    .filter((each) => consul.services.get(each.replace(/^service /, ""))?.kind === "");
  const checksOf = Map.groupBy(state.checks(), ({ record }) => record.serviceId);

  /** Returns the checks that Consul lacks or has in another form. */
  const changedChecks = (serviceId: string) =>
    (checksOf.get(serviceId) ?? []).filter(({ record, definition }) => {
      const current = consul.checks.get(record.id);
      const known = typeof current?.definition === "object" ? current.definition : undefined;
      const isEqual = !known || isSame(checkJson(known), checkJson({ ...definition, name: record.name }));
      plan.copied.push(`check ${record.id}`);
      return note(checks, record.id, current !== undefined, isEqual && !revoked.has(`check ${record.id}`));
    });
  const registerChecks = (changed: readonly RegisteredCheck[]) => {
    for (const check of changed) {
      const { id, serviceId } = check.record;
      if (isMaintenanceCheck(check.record)) step(`check ${id}`, maintenancePath(check.record));
      else step(`check ${id}`, "check/register", { ...bodyOf(check), ID: id, ServiceID: serviceId });
    }
  };

  for (const subject of [...new Set([...earlier, ...ofApi])].sort()) {
    const [kind, id] = splitSubject(subject);
    const isLeft =
      kind === "check"
        ? consul.checks.has(id) && !state.check(id)
        : consul.services.has(id) && !state.service(id);
    if (!isLeft) continue;
    (kind === "check" ? checks : services).delete.push(id);
    step(subject, `${kind}/deregister/${encodeURIComponent(id)}`);
    // The agent would remove the entry from the catalog with the token of its registration, which a job loses at its end.
    const entry = { Node: node, [kind === "check" ? "CheckID" : "ServiceID"]: id };
    plan.step(subject, () => write(api, "PUT", "/v1/catalog/deregister", entry));
  }
  registerChecks(changedChecks(""));
  for (const service of state.services().filter((each) => !isInternal(each))) {
    const { id } = service;
    if (service.meta[registrarMeta.source] || service.kind !== "") {
      if (!consul.services.has(id))
        lose(
          "container-services",
          `service ${id} belongs to a container's labels or to a proxy, and stays in Heddle`,
        );
      continue;
    }
    plan.copied.push(`service ${id}`);
    const current = consul.services.get(id)?.definition;
    const changed = changedChecks(id);
    const isEqual = typeof current === "object" && isSame(serviceJson(current), serviceJson(service));
    const isWritten = note(services, id, current !== undefined, isEqual && !revoked.has(`service ${id}`));
    const inline = isWritten ? changed.filter(({ record }) => !isMaintenanceCheck(record)) : [];
    const Checks = inline.map((check) => ({ ...bodyOf(check), CheckID: check.record.id }));
    if (isWritten) step(`service ${id}`, "service/register", { ...serviceJson(service), Checks });
    registerChecks(changed.filter((check) => !inline.includes(check)));
  }
  // The heartbeats have gone to Heddle, so these checks are critical in Consul.
  for (const { record, definition } of state.checks())
    if (definition.probe.kind === "ttl" && plan.copied.includes(`check ${record.id}`))
      step(`check ${record.id}`, `check/update/${encodeURIComponent(record.id)}`, {
        Status: record.status,
        Output: record.output,
      });
  return plan;
}

/** It covers the whole files, because Heddle's definitions lack their tokens. */
export function filesDigest({ state, fileOf }: OwnRegistrations): string {
  const paths = new Set([
    ...state.services().flatMap(({ id }) => fileOf(`service ${id}`) ?? []),
    ...state.checks().flatMap(({ record }) => fileOf(`check ${record.id}`) ?? []),
  ]);
  const texts = [...paths].sort().map((path) => (existsSync(path) ? readFileSync(path, "utf8") : ""));
  return hash("sha256", JSON.stringify(texts));
}

function bodyOf({ record, definition }: RegisteredCheck): Json {
  return { ...checkJson(definition), Name: record.name, Status: record.status };
}

function maintenancePath({ serviceId, notes }: CheckRecord): string {
  const path = serviceId === "" ? "maintenance" : `service/maintenance/${encodeURIComponent(serviceId)}`;
  return `${path}?enable=true&reason=${encodeURIComponent(notes)}`;
}
