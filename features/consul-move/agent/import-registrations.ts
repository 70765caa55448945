/**
 * Makes the registrations of this agent equal to those of its Consul agent.
 *
 * Always holds: a service is copied only with all its checks, because it would look healthy without one. An entry is removed only
 * if Consul lacks it, and an earlier copy has created it or it is a check of one of Consul's services.
 */
import type { Registrations } from "../../../daemon/agent/index.ts";
import {
  type CheckDefinition,
  isInternal,
  isMaintenanceCheck,
  registrarMeta,
} from "../../../registry/index.ts";
import { isSame } from "../consul-api.ts";
import { type Loss, loss, note } from "../messages.ts";
import { orReason } from "../refusals.ts";
import type { ConsulCheck, ConsulRegistrations } from "./consul-registrations.ts";
import { checkJson, serviceJson } from "./definition-json.ts";
import { RegistrationsPlan, splitSubject } from "./registrations-plan.ts";

export type OwnRegistrations = Pick<Registrations, "state" | "backend" | "fileOf" | "assertAccepts">;

const filesFix = "set services-dir to the folder of Consul's definition files, and see `heddle status` there";

/** @param earlier the entries that earlier copies have created */
export function planImport(
  consul: ConsulRegistrations,
  own: OwnRegistrations,
  earlier: readonly string[],
): RegistrationsPlan {
  const { state, backend, fileOf } = own;
  const plan = new RegistrationsPlan();
  const { services, checks, lose } = plan;
  const checksOf = Map.groupBy(consul.checks, ([, { serviceId }]) => serviceId);

  /** Returns the definitions to register, or undefined if a check cannot be copied. */
  const planChecks = (serviceId: string): CheckDefinition[] | undefined => {
    const all = checksOf.get(serviceId) ?? [];
    const flaws = all.flatMap(([id, check]) => flawOf(id, check, own) ?? []);
    plan.obstacles.push(...flaws);
    if (flaws.length > 0) return undefined;
    return all.flatMap(([id, { definition }]) => {
      const current = state.check(id)?.definition;
      const desired = fileOf(`check ${id}`) || typeof definition !== "object" ? undefined : definition;
      plan.copied.push(`check ${id}`);
      const isEqual = !desired || (current !== undefined && isSame(checkJson(current), checkJson(desired)));
      return note(checks, id, current !== undefined, isEqual) && desired ? desired : [];
    });
  };
  const registerChecks = (definitions: readonly CheckDefinition[] = [], serviceId = "") => {
    for (const check of definitions)
      plan.step(`check ${check.id}`, () => backend.registerCheck(check, serviceId));
  };

  // Removals first, because a check may have moved to another service.
  for (const subject of earlier.toSorted()) {
    const [kind, id] = splitSubject(subject);
    const isThere = kind === "check" ? consul.checks.has(id) : consul.services.has(id);
    const current = kind === "check" ? state.check(id) : state.service(id);
    if (!current || fileOf(`${kind} ${id}`)) continue;
    if (isThere || consul.stored.has(subject)) plan.copied.push(subject);
    else {
      (kind === "check" ? checks : services).delete.push(id);
      plan.step(subject, () =>
        kind === "check" ? backend.deregisterCheck(id) : backend.deregisterService(id),
      );
    }
  }
  // Such as a maintenance that was set in Heddle, which would take effect only at the switch.
  for (const { record } of state.checks()) {
    const subject = `check ${record.id}` as const;
    const isShared =
      earlier.includes(`service ${record.serviceId}`) ||
      (record.serviceId === "" && isMaintenanceCheck(record));
    if (!isShared || consul.checks.has(record.id) || earlier.includes(subject) || fileOf(subject)) continue;
    checks.delete.push(record.id);
    plan.step(subject, () => backend.deregisterCheck(record.id));
  }
  const hidden = consul.stored
    .keys()
    .find((subject) => subject.startsWith("service ") && !consul.services.has(splitSubject(subject)[1]));
  if (hidden)
    plan.obstacles.push(`Consul's API hides ${hidden}; give this host a token that reads all services`);

  registerChecks(planChecks(""));
  for (const [id, { kind, isNative, definition }] of consul.services) {
    const current = state.service(id);
    if (kind !== "")
      lose("service-mesh", `service ${id} is a ${kind} of the service mesh, which Heddle lacks`);
    else if (typeof definition === "string") plan.obstacles.push(`service ${id}: ${definition}`);
    else if (current?.meta[registrarMeta.source]) {
      // Registrator has registered it from the same labels.
      const hasCheck = state.checksOf(id).length > 0;
      if (hasCheck || !checksOf.has(id)) services.same++;
      else
        plan.obstacles.push(
          `service ${id} has checks in Consul, but none by its container's labels; add one there`,
        );
    } else {
      if (isNative)
        lose(
          "service-mesh",
          `service ${id} is native to the service mesh, and gets no certificates from Heddle`,
        );
      const changedChecks = planChecks(id);
      if (!changedChecks) continue;
      plan.copied.push(`service ${id}`);
      const isFromFile = fileOf(`service ${id}`) !== undefined;
      const isEqual = current !== undefined && isSame(serviceJson(current), serviceJson(definition));
      if (isFromFile && !isEqual)
        lose(
          "definition-files",
          `service ${id} differs from its definition file, which Heddle follows; reload Consul`,
        );
      if (!note(services, id, current !== undefined, isEqual || isFromFile))
        registerChecks(changedChecks, id);
      else
        plan.step(`service ${id}`, () =>
          backend.registerService({ ...definition, checks: changedChecks }, { replaceChecks: false }),
        );
    }
  }
  for (const service of state.services().filter((each) => !isInternal(each))) {
    const { id, meta } = service;
    if (consul.services.has(id) || services.delete.includes(id) || plan.copied.includes(`service ${id}`))
      continue;
    const source = meta[registrarMeta.source]
      ? "its container's labels or variables"
      : "its registration in Heddle";
    lose(
      "further-services",
      `service ${id} is not in Consul, and would appear; remove ${fileOf(`service ${id}`) ? "its definition file" : source}`,
    );
  }
  for (const [id, check] of consul.checks) plan.step(`check ${id}`, () => copyStatus(id, check, own));
  return plan;
}

function flawOf(
  id: string,
  { definition, serviceId }: ConsulCheck,
  own: OwnRegistrations,
): string | undefined {
  if (own.fileOf(`check ${id}`)) return undefined;
  if (definition === undefined)
    return `check ${id} has no definition in Consul's data directory; ${filesFix}`;
  if (typeof definition === "string") return `check ${id}: ${definition}`;
  const flaw = orReason(() => own.assertAccepts({ ...definition, id, serviceId }));
  return typeof flaw === "string" ? flaw : undefined;
}

/** Heddle runs the probes itself. The heartbeats of TTL checks go to Consul. */
async function copyStatus(id: string, { status, output }: ConsulCheck, { state, backend }: OwnRegistrations) {
  if (state.check(id)?.definition.probe.kind === "ttl") await backend.setCheck(id, status, output);
}

/** Returns a loss for each check whose probe works in Consul, but not yet in Heddle. */
export function failingOnlyHere(consul: ConsulRegistrations, { state }: OwnRegistrations): Loss[] {
  return state.checks().flatMap(({ record: { id, status, output }, definition }) => {
    const isWorse = status === "critical" && (consul.checks.get(id)?.status ?? status) !== status;
    if (!isWorse || !("intervalMs" in definition.probe)) return [];
    return loss(
      "failing-checks",
      `check ${id} is critical only in Heddle: ${output.slice(0, 200) || "it has not run yet; wait for its interval"}`,
    );
  });
}
