/**
 * Compares the definitions in files with the registrations of this node, and returns what has to change. Pure.
 *
 * A registration belongs either to a file or to another program, and neither replaces the other's. Of two files that
 * define the same ID, the first in lexical order has it. While a file has a mistake, its registrations stay.
 */
import { createHash } from "node:crypto";
import { type FileDefinition, locatedError } from "../../../api/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import {
  assertNoRegistrarMeta,
  defaultAgentLimits,
  planCheck,
  planService,
} from "../../../registry/index.ts";
import type { ReadFile } from "./read-folder.ts";

/** `service ID` or `check ID`. */
export type Subject = `service ${string}` | `check ${string}`;

/** The file that a registration comes from, and a digest of its definition. */
export interface Origin {
  readonly path: string;
  readonly digest: string;
}

export type Origins = ReadonlyMap<Subject, Origin>;

export interface PlannedDefinition {
  readonly definition: FileDefinition;
  /** The service or check, and the checks of the service. */
  readonly subjects: readonly Subject[];
  readonly origin: Origin;
}

export interface DefinitionPlan {
  readonly register: readonly PlannedDefinition[];
  readonly deregister: readonly Subject[];
  /** Origins after all steps have succeeded. */
  readonly origins: Origins;
  readonly problems: readonly unknown[];
  /** True if a registration of another program prevents a definition, or a check lacks its service. */
  readonly isBlocked: boolean;
}

export interface PlanInput {
  readonly files: readonly ReadFile[];
  readonly origins: Origins;
  readonly isRegistered: (subject: Subject) => boolean;
  /** Also registers unchanged definitions whose registration is gone, such as that of a service that was critical for too long. */
  readonly restoresMissing: boolean;
}

export function planDefinitions({
  files,
  origins,
  isRegistered,
  restoresMissing,
}: PlanInput): DefinitionPlan {
  const register: PlannedDefinition[] = [];
  const problems: unknown[] = files.flatMap(({ errors }) => errors);
  const faulty = new Set(files.filter(({ errors }) => errors.length > 0).map(({ path }) => path));
  const desired = new Map<Subject, Origin>();
  let isBlocked = false;

  const plan = (definition: FileDefinition) => {
    const { path } = definition;
    let subjects: readonly Subject[];
    try {
      subjects = subjectsOf(definition);
    } catch (error) {
      problems.push(locatedError(error, definition));
      faulty.add(path);
      return;
    }
    for (const subject of subjects) {
      const other = desired.get(subject);
      if (other) {
        problems.push(refused(definition, subject, `${other.path} also defines it`));
        return;
      }
      if (isRegistered(subject) && !origins.has(subject)) {
        isBlocked = true;
        problems.push(refused(definition, subject, "another program of this node registered it"));
        return;
      }
    }
    const service: Subject = `service ${definition.kind === "check" ? definition.serviceId : ""}`;
    if (service !== "service " && !desired.has(service) && !isRegistered(service)) {
      isBlocked = true;
      const why = new FabricError(
        "REGISTRY_SERVICE_NOT_FOUND",
        `no service has the ID of service_id, ${service.slice(8)}`,
      );
      problems.push(locatedError(why, definition));
      return;
    }
    const origin = { path, digest: digestOf(definition) };
    const isSame = subjects.every((subject) => origins.get(subject)?.digest === origin.digest);
    const isThere = subjects.every(isRegistered);
    if (!isSame || (!isThere && restoresMissing)) register.push({ definition, subjects, origin });
    for (const subject of subjects) desired.set(subject, origin);
  };

  // A check may belong to a service of a later file.
  const definitions = files.flatMap((file) => file.definitions);
  for (const definition of definitions) if (definition.kind === "service") plan(definition);
  for (const definition of definitions) if (definition.kind === "check") plan(definition);

  const deregister: Subject[] = [];
  for (const [subject, origin] of origins) {
    if (desired.has(subject)) continue;
    if (faulty.has(origin.path)) desired.set(subject, origin);
    else deregister.push(subject);
  }
  return { register, deregister, origins: desired, problems, isBlocked };
}

/** @throws REGISTRY_INVALID */
function subjectsOf(definition: FileDefinition): readonly Subject[] {
  if (definition.kind === "check")
    return [`check ${planCheck("", definition.check, undefined, defaultAgentLimits).record.id}`];
  assertNoRegistrarMeta(definition.service);
  const { service, checks } = planService("", definition.service, defaultAgentLimits);
  return [`service ${service.id}`, ...checks.map(({ record }) => `check ${record.id}` as const)];
}

/** Covers the result of reading and not the text, so that a release which reads a file differently registers it again. */
function digestOf(definition: FileDefinition): string {
  const content =
    definition.kind === "service" ? definition.service : [definition.serviceId, definition.check];
  return createHash("sha256").update(JSON.stringify(content)).digest("base64");
}

function refused(definition: FileDefinition, subject: Subject, why: string): unknown {
  const [kind = "", ...id] = subject.split(" ");
  const named = `${kind} ${JSON.stringify(id.join(" "))}`;
  const error = new FabricError("REGISTRY_INVALID", `${named} is taken: ${why}`, {
    fix: "choose another ID",
  });
  return locatedError(error, definition);
}
