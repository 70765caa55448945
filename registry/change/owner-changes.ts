/**
 * The revision at which the prefix of each tenant last changed its owner, because the tenant was added or removed. The change
 * log knows only names, so it would otherwise show a tenant's entries to its successor, or as the operator's to everybody.
 */
import { identityOf, type Tenants, tenantOfKey, tenantOfName } from "../../base/tenancy/index.ts";
import type { ChangeSubject } from "./change.ts";

export class OwnerChanges {
  readonly #revisions = new Map<string, number>();
  #tenants: Tenants = new Map();
  /** The revision of the latest change. */
  latest = 0;

  /** Call it for every revision. `floor` is the oldest revision of the log. */
  note(tenants: Tenants, revision: number, floor: number): void {
    const previous = this.#tenants;
    if (tenants === previous) return;
    this.#tenants = tenants;
    this.latest = revision;
    for (const [name, changed] of this.#revisions) if (changed < floor) this.#revisions.delete(name);
    for (const name of [...previous.keys(), ...tenants.keys()]) {
      const [before, after] = [previous, tenants].map((all) => all.get(name));
      if (!before || !after || identityOf(before) !== identityOf(after)) this.#revisions.set(name, revision);
    }
  }

  /** Whether the subject had another owner at that revision than its names have now. */
  isOfFormerOwner(subject: ChangeSubject, revision: number): boolean {
    if (this.#revisions.size === 0) return false;
    return this.#prefixesOf(subject).some((name = "") => revision <= (this.#revisions.get(name) ?? -1));
  }

  #prefixesOf(subject: ChangeSubject): readonly (string | undefined)[] {
    switch (subject.kind) {
      case "kv":
        return [tenantOfKey(subject.entry.key, this.#revisions)];
      case "node":
        return [subject.node.fabric?.tenant];
      case "check":
        return [subject.tenant, tenantOfName(subject.check.serviceName, this.#revisions)];
      case "instance": {
        const { node, service } = subject.instance;
        return [node.fabric?.tenant, tenantOfName(service.name, this.#revisions)];
      }
      default:
        return subject satisfies never;
    }
  }
}
