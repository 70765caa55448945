/** Stores Consul's autopilot configuration for the provisioning tools that write it. It has no effect. */
import * as z from "zod";
import { putRecord, type Store } from "../../store/index.ts";
import { decode } from "../codec.ts";
import type { Indexes } from "../model.ts";

const key = "operator/autopilot";
const settingsSchema = z.record(z.string(), z.union([z.string(), z.number(), z.boolean()]));
type Settings = z.infer<typeof settingsSchema>;

export class AutopilotSettings {
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Returns no settings and the indexes 0 before the first write. @throws STORE_UNAVAILABLE */
  async read(): Promise<Indexes & { readonly settings: Settings | undefined }> {
    const [item] = (await this.#store.range(key, { limit: 1 })).items;
    const settings = item && decode(settingsSchema, item.value);
    return { settings, createIndex: item?.createRevision ?? 0, modifyIndex: item?.modRevision ?? 0 };
  }

  /** Returns false if `cas` is set and not the current index. @throws STORE_UNAVAILABLE, STORE_AMBIGUOUS */
  async write(settings: Settings, cas: number | undefined): Promise<boolean> {
    if (cas !== undefined && !Number.isSafeInteger(cas)) return false;
    const { succeeded } = await this.#store.txn({
      compare: cas === undefined ? [] : [{ key, modRevision: cas }],
      success: [putRecord(key, settings)],
    });
    return succeeded;
  }
}
