/** Turns the node's public addresses into entries of the balancing table. */
import type { ServiceAddress, ServiceTarget } from "../../../../overlay/index.ts";
import type { PublicEntry } from "../public/plan.ts";
import type { PlannedService } from "./plan-service.ts";

type Published = PlannedService["published"];

export class PublicServices {
  /** The balancer recognises an unchanged service by its object. */
  readonly #known = new WeakMap<
    PublicEntry,
    { readonly of: Published | undefined; readonly service: ServiceAddress }
  >();

  /** Returns the services together with the entries. No key of a service has a slash. */
  add(
    services: ReadonlyMap<string, ServiceAddress>,
    published: ReadonlyMap<string, Published>,
    entries: ReadonlyMap<string, PublicEntry>,
    isRemote: (target: ServiceTarget) => boolean,
  ): ReadonlyMap<string, ServiceAddress> {
    if (entries.size === 0) return services;
    const all = new Map(services);
    for (const [owner, entry] of entries) {
      const of = entry.kind === "service" ? published.get(encodeURIComponent(entry.service)) : undefined;
      const known = this.#known.get(entry);
      const service = known && known.of === of ? known.service : publicService(entry, of, isRemote);
      this.#known.set(entry, { of, service });
      all.set(`public/${owner}`, service);
    }
    return all;
  }
}

/** This node knows its own instances sooner than the catalog, and also without a server. */
function publicService(
  entry: PublicEntry,
  of: Published | undefined,
  isRemote: (target: ServiceTarget) => boolean,
): ServiceAddress {
  const { addresses } = entry;
  if (entry.kind === "offer")
    return { addresses, isSticky: false, targets: [], outside: { kind: "passed", ports: entry.ports } };
  const targets = [...(of?.targets.filter(isRemote) ?? []), ...entry.local].toSorted((a, b) =>
    a.key < b.key ? -1 : 1,
  );
  return {
    addresses,
    isSticky: of?.isSticky ?? false,
    targets,
    outside: { kind: "local", targets: entry.local },
  };
}
