/** The DNS server's interface to linked datacenters. The contract of `CatalogReader` applies. */
import type { Failback } from "../../registry/index.ts";
import type { CatalogChange, MaybePromise, NodeAnswer, ServiceInstance } from "./catalog-reader.ts";

export interface Remote<T> {
  readonly found: T;
  /** Wall time since which the link is broken; undefined while it works. */
  readonly staleSinceMs?: number | undefined;
}

/** Lookups fail while the datacenter is unreachable. */
export interface LinkedCatalog {
  /** Returns the linked datacenters, nearest first. */
  readonly names: () => readonly string[];
  readonly service: (name: string, datacenter: string) => MaybePromise<Remote<readonly ServiceInstance[]>>;
  readonly node: (name: string, datacenter: string) => MaybePromise<Remote<NodeAnswer | undefined>>;
  /** Returns the last `heddle-failover` of a service, for the time when it has no instances. */
  readonly lastPolicy: (service: string) => string | undefined;
  /** Announces `failbackDue`. */
  readonly failback: Failback;
}

export function remoteChange(datacenter: string, kind: "service" | "node", name: string) {
  return { kind: "remote", name: `${datacenter}/${kind}/${name}` } as const satisfies CatalogChange;
}

/** Failed-over names must choose their target again. */
export const failbackDue = { kind: "remote", name: "failback" } as const satisfies CatalogChange;
