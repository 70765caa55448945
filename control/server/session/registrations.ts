/**
 * Writes the services and checks that an agent reports for its node. Messages of one agent are processed in order, one
 * at a time. The node name is that of the session, whatever a record contains.
 */
import { FabricError } from "../../../base/errors/index.ts";
import {
  type AdmittedSync,
  type CheckRecord,
  isInternal,
  livenessCheckId,
  loadAdmitSync,
  type NodeSync,
  type RegistryReads,
  type RegistryWrites,
  type ServiceRecord,
  withoutChangeTime,
} from "../../../registry/index.ts";
import type { RegistrationSet, Registrations } from "../../proto/gen/fabric_pb.ts";
import { registrationDigest } from "../../registration-digest.ts";
import { asFabricError, encodeError } from "../../wire-error.ts";
import { withoutIndexes } from "../views/service-items.ts";

export interface RegistrationAnswer {
  readonly revision: number;
  readonly inSync: boolean;
  /** Empty if there was no error. */
  readonly error: string;
  /** The encoded errors of the services that were left out, by ID. */
  readonly refused?: Record<string, string>;
}

export interface RegistrationTarget {
  readonly registry: RegistryReads;
  readonly writer: RegistryWrites;
  readonly node: string;
  readonly epoch: number;
  /** Set for the node of a tenant: leaves out the records of others. */
  readonly admit?: ((sync: NodeSync) => NodeSync) | undefined;
}

/** Never rejects: errors are part of the result. */
export async function handleRegistrations(
  target: RegistrationTarget,
  { body }: Registrations,
): Promise<RegistrationAnswer> {
  const { registry } = target;
  try {
    switch (body.case) {
      case "probe": {
        const stored = { services: servicesOf(target), checks: checksOf(target) };
        return { revision: registry.index, inSync: registrationDigest(stored) === body.value, error: "" };
      }
      case "full":
        return { ...(await write(target, true, body.value)), inSync: true, error: "" };
      case "delta":
        return { ...(await write(target, false, body.value)), inSync: true, error: "" };
      case undefined:
        throw malformed("it has no body");
      default:
        return body satisfies never;
    }
  } catch (error) {
    return { revision: 0, inSync: false, error: encodeError(asFabricError(error)) };
  }
}

async function write(
  target: RegistrationTarget,
  full: boolean,
  set: RegistrationSet,
): Promise<Pick<RegistrationAnswer, "revision" | "refused">> {
  const sync: NodeSync = {
    full,
    services: set.services.map((json) => ({
      ...parse<ServiceRecord>(json, ["id", "name"]),
      node: target.node,
    })),
    checks: set.checks.map((json) => ({
      ...parse<CheckRecord>(json, ["id", "name", "status"]),
      node: target.node,
    })),
    removedServices: set.removedServices,
    removedChecks: set.removedChecks,
  };
  const { registry, writer, node, epoch } = target;
  const own = target.admit?.(sync) ?? sync;
  const { admitted, revision } = await writer.withinQuotas({ services: own.services }, async () => {
    const admitted = await admit(registry, node, own);
    return { admitted, ...(await writer.syncNode(node, epoch, admitted.sync)) };
  });
  const refused = [...admitted.refused, ...foreignServices(sync, own)].map(([id, error]) => [
    id,
    encodeError(error),
  ]);
  return { revision, ...(refused.length > 0 && { refused: Object.fromEntries(refused) }) };
}

async function admit(registry: RegistryReads, node: string, sync: NodeSync): Promise<AdmittedSync> {
  if (sync.services.every(isInternal)) return { sync, refused: new Map() };
  const admitSync = await loadAdmitSync();
  const admitted = admitSync(registry, node, sync);
  if (admitted.refused.size === 0) return admitted;
  // The agent may know a new tenant or pool before this server's memory does.
  await registry.barrier();
  return admitSync(registry, node, sync);
}

/** Returns the refusals of the services that the node of a tenant has sent, but does not own. */
function foreignServices(sent: NodeSync, own: NodeSync): (readonly [string, FabricError])[] {
  if (own === sent) return [];
  const kept = new Set(own.services);
  return sent.services
    .filter((service) => !kept.has(service) && !isInternal(service))
    .map(({ id, name }) => [
      id,
      new FabricError(
        "TENANT_BOUNDARY",
        `register service ${JSON.stringify(name)}: this machine belongs to a tenant`,
        {
          fix: "give the service the tenant's prefix, and an address in its pools",
        },
      ),
    ]);
}

/** Omits the generated instance of a server, which its agent does not know. */
function servicesOf({ registry, node }: RegistrationTarget): ServiceRecord[] {
  return registry
    .servicesOfNode(node)
    .filter(({ id }) => registry.serviceOfNode(node, id))
    .map(withoutIndexes);
}

function checksOf({ registry, node }: RegistrationTarget): CheckRecord[] {
  return registry
    .checksOfNode(node)
    .filter((check) => check.id !== livenessCheckId)
    .map((check) => withoutChangeTime(withoutIndexes(check)));
}

/** Checks the text fields only; the registry validates the rest when it reads the record. */
function parse<Record extends object>(json: string, texts: readonly (keyof Record & string)[]): Record {
  let record: Partial<Record> | null;
  try {
    record = JSON.parse(json) as Partial<Record> | null;
  } catch (cause) {
    throw malformed("a record is not JSON", cause);
  }
  if (typeof record !== "object" || record === null || texts.some((key) => typeof record[key] !== "string")) {
    throw malformed(`a record lacks ${texts.join(" or ")}`);
  }
  return record as Record;
}

function malformed(reason: string, cause?: unknown): FabricError {
  return new FabricError("CONTROL_PROTOCOL", `sync registrations: ${reason}`, {
    fix: "install the same release on agent and server",
    cause,
  });
}
