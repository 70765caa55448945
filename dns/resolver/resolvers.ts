/**
 * Chooses the resolver for a client. The containers of a tenant have one that reads only that tenant's view of the catalog
 * (tenant-catalog.ts), and all other clients share one. A tenant's resolver is created at its first question.
 */
import type { Ip } from "../../base/addr/index.ts";
import type { Tenancy } from "../../base/tenancy/index.ts";
import { Resolver, type ResolverOptions } from "./resolver.ts";

export class Resolvers {
  /** Answers nodes and the operator's containers, and the questions that are the same for all clients. */
  readonly common: Resolver;
  readonly #options: ResolverOptions;
  readonly #byTenant = new Map<string, Promise<Resolver>>();
  #tenancy: Tenancy | undefined;
  #serial = 0;

  constructor(options: ResolverOptions) {
    this.#options = options;
    this.common = new Resolver(options, () => this.#serial);
    this.noteChange();
  }

  /** Must be called after each change of the catalog. */
  noteChange(): void {
    this.#serial = Math.max(this.#serial, Math.floor(this.#options.clock.wallMs() / 1000) >>> 0);
  }

  of(client: Ip | undefined): Resolver | Promise<Resolver> {
    const tenancy = this.#options.networks?.tenancy?.();
    const tenant = tenancy?.ofAddress(client);
    if (!tenancy || tenant === undefined) return this.common;
    if (this.#tenancy !== tenancy) this.#byTenant.clear();
    this.#tenancy = tenancy;
    const resolver =
      this.#byTenant.get(tenant) ??
      import("../catalog/tenant-catalog.ts").then(
        ({ optionsOfTenant }) =>
          new Resolver(optionsOfTenant(this.#options, tenant, tenancy), () => this.#serial),
      );
    this.#byTenant.set(tenant, resolver);
    return resolver;
  }
}
