/** Fires user events. Each event is one key, written once; the same transaction deletes the oldest event. */
import { FabricError } from "../../base/errors/index.ts";
import { tenantOfName } from "../../base/tenancy/index.ts";
import type { Store, Write } from "../../store/index.ts";
import { writesPerTxnMax } from "../catalog/catalog-writer.ts";
import { encodeEvent } from "../codec.ts";
import { eventKey } from "../keys.ts";
import type { EventEntry, EventRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { transaction } from "../transaction.ts";
import { nodesWithService } from "./event-filters.ts";
import { eventPayloadBytesMax, eventsMax, eventTextBytesMax, tenantEventsMax } from "./event-limits.ts";

export class EventWriter {
  readonly #store: Store;
  readonly #registry: RegistryReads;
  readonly #newId: () => string;

  constructor(store: Store, registry: RegistryReads, newId: () => string) {
    this.#store = store;
    this.#registry = registry;
    this.#newId = newId;
  }

  async fire(
    spec: Omit<EventRecord, "id">,
  ): Promise<{ readonly event: EventEntry; readonly revision: number }> {
    assertBounds(spec);
    const { tenants } = this.#registry.acl;
    const tenant = tenantOfName(spec.name, tenants);
    const serviceNodes = spec.serviceFilter === "" ? undefined : await this.#serviceNodes(spec, tenant);
    const record = { ...spec, ...(serviceNodes && { serviceNodes }), id: this.#newId() };
    const stored = this.#registry.events().filter(({ name }) => tenantOfName(name, tenants) === tenant);
    const max = tenant === undefined ? eventsMax : tenantEventsMax;
    // Other servers may have left more than one transaction can delete.
    const oldest = stored.slice(0, Math.min(writesPerTxnMax, Math.max(0, stored.length + 1 - max)));
    const gone = oldest.map(({ id }): Write => ({ op: "delete", key: eventKey(id) }));
    const { revision } = await this.#store.txn(
      transaction([], [{ op: "put", key: eventKey(record.id), value: encodeEvent(record) }, ...gone]),
    );
    return { event: { ...record, createIndex: revision, modifyIndex: revision }, revision };
  }

  /** The event of a tenant matches only its own services, because its receivers would show where those of others run. */
  async #serviceNodes(spec: Omit<EventRecord, "id">, tenant: string | undefined): Promise<readonly string[]> {
    const registry = this.#registry;
    await registry.barrier();
    const services = registry.nodes().flatMap(({ name }) => registry.servicesOfNode(name));
    const isOwn = (name: string) =>
      tenant === undefined || tenantOfName(name, registry.acl.tenants) === tenant;
    return nodesWithService(
      spec,
      services.filter(({ name }) => isOwn(name)),
    );
  }
}

function assertBounds({
  name,
  payload,
  nodeFilter,
  serviceFilter,
  tagFilter,
}: Omit<EventRecord, "id">): void {
  const bytes = Buffer.byteLength(payload, "base64");
  if (bytes > eventPayloadBytesMax) {
    throw new FabricError(
      "REGISTRY_VALUE_TOO_LARGE",
      `fire event ${JSON.stringify(name.slice(0, 64))}: its payload has ${bytes} bytes, the maximum is ${eventPayloadBytesMax}; send a reference instead`,
      { details: { limit: "eventPayloadBytesMax", max: eventPayloadBytesMax } },
    );
  }
  for (const text of [name, nodeFilter, serviceFilter, tagFilter]) {
    if (Buffer.byteLength(text) <= eventTextBytesMax && text.isWellFormed()) continue;
    throw new FabricError(
      "REGISTRY_INVALID",
      `fire event: its name and filters have at most ${eventTextBytesMax} bytes each; shorten them`,
      { details: { limit: "eventTextBytesMax", max: eventTextBytesMax } },
    );
  }
}
