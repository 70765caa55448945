/** The stored networks, as far as a server's registry needs them to know the pools of tenants. */
import * as z from "zod";
import { type PooledNetwork, Tenancy, type Tenants } from "../../base/tenancy/index.ts";
import type { StoreItem } from "../../store/index.ts";
import { cidrSchema, decode } from "../codec.ts";

const networkSchema = z.object({
  name: z.string().default(""),
  policy: z.string().exactOptional(),
  labels: z.record(z.string(), z.string()).default({}),
  createdAtMs: z.number().exactOptional(),
  generation: z.number().exactOptional(),
  pools: z.array(z.object({ cidr: cidrSchema })),
});

export function decodeNetwork(value: Uint8Array): PooledNetwork | undefined {
  return decode(networkSchema, value);
}

export class TenancyState {
  /** By store key. */
  readonly #networks = new Map<string, PooledNetwork & { readonly revision: number }>();
  #current: Tenancy | undefined;
  #recorded: Tenants | undefined;

  /** Returns the same object until a tenant or a network changes. */
  with(tenants: Tenants): Tenancy {
    if (!this.#current || this.#recorded !== tenants)
      this.#current = new Tenancy(tenants, this.#networks.values());
    this.#recorded = tenants;
    return this.#current;
  }

  /** A damaged network has no pools here. The pool authority reports it. */
  put({ key, value, modRevision }: StoreItem): void {
    this.#networks.set(key, { name: "", pools: [], ...decodeNetwork(value), revision: modRevision });
    this.#current = undefined;
  }

  delete(key: string): void {
    this.#networks.delete(key);
    this.#current = undefined;
  }

  keys(): Iterable<string> {
    return this.#networks.keys();
  }

  revisionOf(key: string): number {
    return this.#networks.get(key)?.revision ?? 0;
  }
}
