/**
 * Compares the chosen entries of a backup with the fabric, and decides what a restore does with each. Pure.
 *
 * Always holds: no step changes an entry that a session, a set or an agent owns, or gives one to another tenant. Such a step is skipped, with its reason.
 */

import { isFabricError } from "../../base/errors/index.ts";
import { shellWord } from "../../base/text/index.ts";
import type { ServiceRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { assertNotMisplaced } from "../tenancy/misplaced-services.ts";
import type { SavedOwners } from "./saved-owners.ts";
import { type EntryKind, entryKinds, isSelected, type Selection } from "./selection.ts";
import { currentEntries, isOfFabric, isSameEntry, type UserEntry, userEntry } from "./user-entries.ts";

/** `keep`: the backup lacks the entry. `same`: the entry equals that of the backup. */
export const restoreActions = ["create", "change", "delete", "skip", "keep", "same"] as const;
export type RestoreAction = (typeof restoreActions)[number];

export interface RestoreStep {
  readonly action: RestoreAction;
  /** The entry of the backup; the current one if the backup has none. */
  readonly entry: UserEntry;
  readonly current: UserEntry | undefined;
  /** For `skip`: the cause and the fix. */
  readonly reason?: string;
}

export interface RestoreTarget {
  readonly registry: RegistryReads;
  readonly networks: ReadonlySet<string>;
  /** The stored sets. */
  readonly sets: readonly UserEntry[];
  readonly selection: Selection;
  /** Deletes the selected entries that the backup lacks. */
  readonly prunes: boolean;
  /** Absent if the backup does not record its tenants, or if the current owners of the names adopt its entries. */
  readonly owners?: SavedOwners | undefined;
}

const sectionOfKind: Partial<Record<EntryKind, string>> = {
  key: "keys",
  policy: "policies",
  query: "queries",
  service: "services",
};

export class RestorePlanner {
  readonly #target: RestoreTarget;
  /** Names of sets, by `section/name` of their members. */
  readonly #owners: ReadonlyMap<string, string>;

  constructor(target: RestoreTarget) {
    this.#target = target;
    this.#owners = new Map(
      target.sets.flatMap(({ kind, name: set, data }) =>
        kind === "set" ? data.members.map(({ section, name }) => [`${section}/${name}`, set] as const) : [],
      ),
    );
  }

  /** Returns the steps by kind, so that a node precedes its services, and a service its checks. */
  plan(saved: readonly UserEntry[]): readonly RestoreStep[] {
    const { registry, sets, selection } = this.#target;
    const chosen = [...currentEntries(registry, selection), ...sets].filter((each) =>
      isSelected(selection, each),
    );
    const desired = byId(saved);
    const current = byId(chosen);
    const extra = [...current].filter(([id]) => !desired.has(id));
    const steps = [...desired].map(([id, entry]) => this.toRestore(entry, current.get(id)));
    return [...withoutOrphanedChecks(steps), ...extra.map(([, entry]) => this.toPrune(entry))].toSorted(
      (a, b) => entryKinds.indexOf(a.entry.kind) - entryKinds.indexOf(b.entry.kind),
    );
  }

  toRestore(entry: UserEntry, current: UserEntry | undefined): RestoreStep {
    const refusal = this.#target.owners?.refusal(entry);
    if (refusal) return { action: "skip", entry, current, reason: refusal };
    if (current && isSameEntry(entry, current)) return { action: "same", entry, current };
    const reason = this.#ownerOf(current ?? entry) ?? this.#conflictOf(entry, current);
    return reason
      ? { action: "skip", entry, current, reason }
      : { action: current ? "change" : "create", entry, current };
  }

  toPrune(entry: UserEntry): RestoreStep {
    // No backup has a key with a TTL, so its absence means nothing.
    const { prunes, owners } = this.#target;
    if (!prunes || (entry.kind === "key" && entry.data.lease !== undefined) || owners?.refusal(entry))
      return { action: "keep", entry, current: entry };
    const reason = this.#ownerOf(entry) ?? this.#dependentOf(entry);
    return { action: reason ? "skip" : "delete", entry, current: entry, ...(reason && { reason }) };
  }

  #ownerOf(entry: UserEntry): string | undefined {
    const { kind, name, data } = entry;
    if (kind === "set") return "a set can declare networks and addresses; change it with `heddle apply FILE`";
    const set = this.#owners.get(`${sectionOfKind[kind]}/${name}`);
    if (set !== undefined)
      return `set ${set} declares it; change the set's file, or run \`heddle set rm ${shellWord(set)} --keep\` first`;
    if ((kind === "key" || kind === "query") && data.session)
      return "a session holds it; stop the program that has the session first";
    const node = nodeOf(entry);
    return node !== undefined && isOfFabric(this.#target.registry, node)
      ? `node ${node} belongs to the fabric, and registers its own services`
      : undefined;
  }

  #conflictOf({ kind, data }: UserEntry, current: UserEntry | undefined): string | undefined {
    if (kind === "policy" && !this.#target.networks.has(data.metadata.namespace ?? ""))
      return `network ${data.metadata.namespace} does not exist; create it first with \`heddle network create\``;
    if (kind === "service") return misplacement(this.#target.registry, data);
    return kind === "check" && current?.kind === "check" && current.data.serviceId !== data.serviceId
      ? "the check now belongs to another service; deregister it first"
      : undefined;
  }

  /** Deleting a node deletes its services, and deleting a node or a check ends sessions. */
  #dependentOf(entry: UserEntry): string | undefined {
    const { registry } = this.#target;
    const node = nodeOf(entry);
    if (node === undefined) return undefined;
    if (registry.sessionsOfNode(node).length > 0)
      return `node ${node} has a session; stop the program that has the session first`;
    const isLeftAlone = (service: ServiceRecord) =>
      this.#target.owners?.refusal(userEntry("service", service));
    if (entry.kind === "node" && registry.servicesOfNode(node).some(isLeftAlone))
      return "it has a service of a tenant that the restore leaves alone; deregister that service first";
    const isDeclared = ({ id }: { readonly id: string }) => this.#owners.has(`services/${entry.name}/${id}`);
    return entry.kind === "node" && registry.servicesOfNode(node).some(isDeclared)
      ? "a set declares one of its services; change the set's file"
      : undefined;
  }
}

/** Returns why the catalog would refuse the service, such as an address that is in another tenant's pool by now. */
export function misplacement(registry: RegistryReads, record: ServiceRecord): string | undefined {
  try {
    assertNotMisplaced(registry, [{ kind: "service", verb: "set", index: 0, record }]);
    return undefined;
  } catch (error) {
    if (!isFabricError(error, "TENANT_BOUNDARY")) throw error;
    return "its address leads to a tenant that it does not belong to; register it again with its current address";
  }
}

/** The catalog refuses a check whose service does not exist. */
function withoutOrphanedChecks(steps: readonly RestoreStep[]): readonly RestoreStep[] {
  const missing = new Map(
    steps.flatMap(({ entry, current, reason }) =>
      entry.kind === "service" && !current ? [[entry.name, reason]] : [],
    ),
  );
  return steps.map((step) => {
    const { kind, data } = step.entry;
    const isNew = kind === "check" && step.action === "create";
    const reason = isNew && missing.get(`${data.node.toLowerCase()}/${data.serviceId}`);
    return reason ? { ...step, action: "skip", reason: "its service is skipped; restore that first" } : step;
  });
}

function nodeOf({ kind, data }: UserEntry): string | undefined {
  if (kind === "node") return data.name;
  return kind === "service" || kind === "check" ? data.node : undefined;
}

function byId(entries: readonly UserEntry[]): ReadonlyMap<string, UserEntry> {
  return new Map(entries.map((entry) => [`${entry.kind} ${entry.name}`, entry]));
}
