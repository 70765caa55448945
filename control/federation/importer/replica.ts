/**
 * The copy of another datacenter's exports, as a `Registry` in memory. All reads of the catalog therefore work on it
 * unchanged, with the caller's own rights.
 *
 * Always holds: the other datacenter is not trusted. Its items are validated, pass the border, get the link's name as
 * their datacenter, and can become only nodes, services and checks of this copy, whose size is limited.
 */
import * as z from "zod";
import { parseCidr } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import {
  checkKey,
  checkSchema,
  nodeKey,
  nodeSchema,
  Registry,
  serviceKey,
  serviceSchema,
} from "../../../registry/index.ts";
import { encodeRecord } from "../../../store/index.ts";
import { ViewMirror } from "../../agent/view-mirror.ts";
import type { ViewUpdate } from "../../proto/gen/fabric_pb.ts";
import { serverPlaceShape } from "../../server-routes.ts";
import { aboutItem } from "../link-protocol.ts";
import type { Border } from "./border.ts";
import { ReplicaStore } from "./replica-store.ts";

const instanceSchema = z.object({
  node: nodeSchema.omit({ fabric: true }),
  service: serviceSchema,
  checks: z.array(checkSchema),
});
const aboutSchema = z.object({
  signs: z.string(),
  believed: z.array(z.string()),
  pools: z.array(z.string().transform((text) => parseCidr(text))),
  servers: z.array(serverPlaceShape).optional().catch(undefined),
});

export interface ReplicaOptions {
  readonly name: string;
  readonly clock: Clock;
  readonly bytesMax: number;
  readonly signal: AbortSignal;
  readonly border: () => Border;
  readonly onChange: (topics: ReadonlySet<string>) => void;
}

export class Replica {
  /** Undefined before the first update. */
  registry: Registry | undefined;
  about: z.infer<typeof aboutSchema> | undefined;
  /** Item → the instance and why it is left out. */
  readonly leftOut = new Map<string, string>();
  readonly #options: ReplicaOptions;
  readonly #mirror = new ViewMirror();
  readonly #store = new ReplicaStore();
  /** Item → its keys in the store. */
  readonly #keys = new Map<string, readonly string[]>();
  /** Key in the store → number of items with it; the instances of a node share its record and checks. */
  readonly #users = new Map<string, number>();
  readonly #sizes = new Map<string, number>();
  #opening: Promise<Registry> | undefined;
  #bytes = 0;
  #stagedBytes = 0;
  #needsSnapshot = true;

  constructor(options: ReplicaOptions) {
    this.#options = options;
  }

  /** Returns the position from which a new session continues. */
  resume(): { readonly revision: bigint; readonly digest: bigint } {
    this.#mirror.forgetStaged();
    this.#stagedBytes = 0;
    const { revision, digest } = this.#mirror;
    return { revision: BigInt(revision), digest: this.#needsSnapshot ? BigInt.asUintN(64, ~digest) : digest };
  }

  /** Resolves when readers see the update. @throws CONTROL_LIMIT, CONTROL_PROTOCOL */
  async receive(update: ViewUpdate): Promise<void> {
    this.#assertFits(update);
    const step = this.#mirror.receive(update);
    if (step.kind === "staged") return;
    this.#stagedBytes = 0;
    this.#needsSnapshot = step.kind === "diverged";
    if (step.kind === "diverged")
      throw new FabricError(
        "CONTROL_PROTOCOL",
        "copy exports: an update does not match; the link starts again",
      );
    const { puts, deletes } = step.delta;
    for (const key of deletes) this.#resize(key, 0);
    for (const [key, json] of puts) this.#resize(key, key.length + json.length);
    await this.#commit([...deletes, ...puts.keys()]);
    if (puts.has(aboutItem)) this.about = aboutSchema.parse(this.#mirror.items.get(aboutItem));
  }

  /** Applies a changed border to all instances. */
  async translateAgain(): Promise<void> {
    if (this.#opening) await this.#commit([...this.#mirror.items.keys()]);
  }

  #assertFits({ body }: ViewUpdate): void {
    if (body.case !== "snapshot" && body.case !== "delta") return;
    for (const { key, json } of body.value.puts) this.#stagedBytes += key.length + json.length;
    for (const key of body.value.deletes) this.#stagedBytes += key.length;
    const { bytesMax: max } = this.#options;
    if (this.#stagedBytes + (body.case === "delta" ? this.#bytes : 0) <= max) return;
    // The sum overestimates a delta, because it does not subtract the replaced items. A full snapshot may still fit.
    this.#needsSnapshot = true;
    throw new FabricError("CONTROL_LIMIT", `copy exports: they exceed ${max} bytes; export fewer services`, {
      details: { limit: "linkCopyBytesMax", max },
    });
  }

  #resize(item: string, bytes: number): void {
    this.#bytes += bytes - (this.#sizes.get(item) ?? 0);
    if (bytes === 0) this.#sizes.delete(item);
    else this.#sizes.set(item, bytes);
  }

  async #commit(items: readonly string[]): Promise<void> {
    const changes = new Map<string, Uint8Array | undefined>();
    for (const item of items) {
      for (const key of this.#keys.get(item) ?? []) if (this.#use(key, -1) === 0) changes.set(key, undefined);
      const records = this.#recordsOf(item);
      for (const [key, record] of records) {
        this.#use(key, 1);
        changes.set(key, encodeRecord(record));
      }
      if (records.length === 0) this.#keys.delete(item);
      else
        this.#keys.set(
          item,
          records.map(([key]) => key),
        );
    }
    const revision = this.#store.commit(this.#mirror.revision, changes);
    this.#opening ??= this.#open();
    this.registry = await this.#opening;
    await this.registry.applied(revision);
  }

  async #open(): Promise<Registry> {
    const { name: datacenter, clock, signal, onChange } = this.#options;
    const registry = await Registry.open({ store: this.#store, clock, datacenter, signal, changesMax: 1 });
    registry.onChange(({ topics }) => onChange(topics));
    return registry;
  }

  #use(key: string, change: 1 | -1): number {
    const users = (this.#users.get(key) ?? 0) + change;
    if (users === 0) this.#users.delete(key);
    else this.#users.set(key, users);
    return users;
  }

  #recordsOf(item: string): readonly (readonly [key: string, record: object])[] {
    this.leftOut.delete(item);
    if (item === aboutItem || !this.#mirror.items.has(item)) return [];
    const { data } = instanceSchema.safeParse(this.#mirror.items.get(item));
    const instance = data ? this.#options.border().translate(data) : "its record cannot be read";
    if (typeof instance === "string") {
      const name = data ? `${data.service.name} (${data.service.id} on ${data.node.name})` : item;
      this.leftOut.set(item, `${name.slice(0, 200)}: ${instance.slice(0, 200)}`);
      return [];
    }
    const { node, service, checks } = instance;
    return [
      [nodeKey(node.name), { ...node, datacenter: this.#options.name }],
      [serviceKey(node.name, service.id), service],
      ...checks.map((check) => [checkKey(node.name, check.id), check] as const),
    ];
  }
}
