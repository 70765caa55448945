/**
 * Everything that links may read, as one view for all of them: the instances of exported services with their nodes and
 * the states of their checks. Container names, a node's place in the fabric, and the output, notes and definitions
 * of checks are never included.
 *
 * Cost: a change encodes the instances of its service again, at the pace of other views.
 */
import type { Clock } from "../../../base/clock/index.ts";
import type { Tenancy } from "../../../base/tenancy/index.ts";
import { containerNameKind, type RegistryReads, type ServiceInstance } from "../../../registry/index.ts";
import { controlServerLimits } from "../../limits.ts";
import { RefreshPace } from "../../server/views/refresh-pace.ts";
import { servicesIn, withoutIndexes } from "../../server/views/service-items.ts";
import { SharedView } from "../../server/views/shared-view.ts";
import { instanceItemKey } from "../../view-items.ts";
import type { FederationRecords } from "../federation-records.ts";
import { isExported } from "../is-exported.ts";
import { aboutItem, type ExportedInstance, type ExporterInfo, exportsView } from "../link-protocol.ts";

export class ExportedCatalog {
  readonly view = new SharedView(exportsView, controlServerLimits);
  readonly #registry: RegistryReads;
  readonly #records: FederationRecords;
  readonly #pace: RefreshPace;
  readonly #stops: readonly (() => void)[];
  /** Service → the keys of its items. */
  readonly #keys = new Map<string, readonly string[]>();
  readonly #dirty = new Set<string>();
  #exported: ReadonlySet<string> = new Set();
  /** From which `#exported` was built, and with which it was applied. */
  #basis: { readonly exported: readonly string[]; readonly tenancy: Tenancy } | undefined;

  constructor(registry: RegistryReads, records: FederationRecords, clock: Clock) {
    this.#registry = registry;
    this.#records = records;
    this.#pace = new RefreshPace(clock, () => this.#refresh());
    this.#stops = [
      registry.onChange(({ topics }) => {
        this.#readExports();
        this.#mark(servicesIn(topics));
      }),
      records.onChange(() => this.#readExports()),
    ];
    this.#readExports();
  }

  describe(info: ExporterInfo): void {
    this.view.change(this.#revision, new Map([[aboutItem, JSON.stringify(info)]]), []);
  }

  /** Resolves when the view has every change that this server knows. */
  settled(): Promise<void> {
    return this.#pace.settled();
  }

  close(): void {
    for (const stop of this.#stops) stop();
  }

  get #revision(): number {
    return Math.max(this.#registry.index, this.#records.revision);
  }

  #readExports(): void {
    const { exported } = this.#records;
    const { tenancy } = this.#registry;
    if (this.#basis?.exported === exported && this.#basis.tenancy === tenancy) return;
    this.#basis = { exported, tenancy };
    this.#exported = new Set(exported);
    this.#mark([...this.#registry.serviceNames().keys()].map((name) => name.toLowerCase()));
  }

  #isExported(name: string): boolean {
    return isExported(name, this.#exported, this.#registry.tenancy);
  }

  #mark(names: readonly string[]): void {
    for (const name of names) if (this.#isExported(name) || this.#keys.has(name)) this.#dirty.add(name);
    if (this.#dirty.size > 0) this.#pace.schedule();
  }

  #refresh(): void {
    const previous = [...this.#dirty].flatMap((name) => this.#keys.get(name) ?? []);
    const puts = new Map<string, string>();
    for (const name of this.#dirty) {
      const all = this.#isExported(name) ? this.#registry.service(name) : [];
      const instances = all.filter(({ service }) => service.kind !== containerNameKind);
      for (const instance of instances)
        puts.set(instanceItemKey(instance), JSON.stringify(exportOf(instance)));
      if (instances.length === 0) this.#keys.delete(name);
      else this.#keys.set(name, instances.map(instanceItemKey));
    }
    this.#dirty.clear();
    this.view.change(
      this.#revision,
      puts,
      previous.filter((key) => !puts.has(key)),
    );
  }
}

function exportOf({ node, service, checks }: ServiceInstance): ExportedInstance {
  const { name, id, address, hostName, datacenter, meta, taggedAddresses } = node;
  return {
    node: { name, id, address, ...(hostName && { hostName }), datacenter, meta, taggedAddresses },
    service: withoutIndexes(service),
    checks: checks.map(({ externalProbe: _, changedAtMs: _time, ...check }) => ({
      ...withoutIndexes(check),
      output: "",
      notes: "",
    })),
  };
}
