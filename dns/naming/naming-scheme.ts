/**
 * A naming scheme: what the names below its domain mean, and how they are answered. The resolver passes it the questions
 * below its domain. A scheme is pure except for the reads that it awaits.
 */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import type { CatalogReader, ServiceInstance } from "../catalog/catalog-reader.ts";
import type { ChosenInstances, InstanceSelector } from "../catalog/choose-instances.ts";
import type { DnsRecord, Question } from "../wire/message.ts";
import type { Resolution } from "./resolution.ts";
import type { TtlPolicy } from "./service-records.ts";

/** The part of the catalog that every naming scheme can read. */
export type NamingCatalog = Pick<CatalogReader, "service" | "node" | "nodes" | "keys">;

export interface NamingQuestion {
  readonly question: Question;
  /** Lower case, from left to right, without the domain. */
  readonly labels: readonly string[];
  readonly domain: string;
  /** SOA of the scheme's domain, in the case of the question: for negative answers and for the apex itself. */
  readonly soa: DnsRecord;
  readonly client: Ip | undefined;
  /** Subnet of the client on whose behalf a resolver asks (RFC 7871). */
  readonly subnet: Cidr | undefined;
  /** The tenant of the client. `catalog` then has only what that tenant sees. */
  readonly tenant?: string | undefined;
  readonly catalog: NamingCatalog;
  readonly datacenter: string;
  readonly ttl: TtlPolicy;
  /**
   * Returns the instances of a service of this datacenter as the client sees them (client-instances.ts), and the client's
   * networks if they matter. The resolver then keeps the answer out of the cache.
   */
  readonly forClient: (instances: readonly ServiceInstance[]) => {
    readonly instances: readonly ServiceInstance[];
    readonly networks?: readonly string[];
  };
  /** Chooses the instances to return to this client; a subset depends on the client. Default: of any tag and port. */
  readonly choose: (instances: readonly ServiceInstance[], selector?: InstanceSelector) => ChosenInstances;
  /** Addresses on which this server listens. */
  readonly nameservers: readonly Ip[];
  /** 0 ≤ random() < 1. */
  readonly random: () => number;
  /** Returns the answer with a CNAME to `alias` and the records of that name. */
  readonly follow: (
    alias: string,
    answers: readonly DnsRecord[],
    dependsOn: readonly string[],
  ) => Promise<Resolution>;
  /** Resolves another question in our domains; returns undefined for other names, or when the chain is too long. */
  readonly lookup: (name: string, type: number) => Promise<Resolution | undefined>;
  /** Set by `heddle explain`, which names invalid data. */
  readonly onIgnored?: ((reason: string) => void) | undefined;
}

/** The meaning of a name, for `heddle explain`. */
export interface NameMeaning {
  /** The kind of the name, in the terms of its naming scheme. */
  readonly kind: string;
  /** The parts of the name; those that it lacks are undefined. */
  readonly parts: Readonly<Record<string, unknown>>;
  /** The source of the TTL of its answers. */
  readonly ttlReason: string;
}

/** Explicitly registered names of an address. */
export interface Pointers {
  readonly names: readonly string[];
  readonly ttlSeconds: number;
  readonly dependsOn: readonly string[];
}

export interface NamingScheme {
  /** Name for users: `consul`, `skydns`, `mesos`. */
  readonly name: string;
  /** Lower case, without the final dot. */
  readonly domain: string;
  /** @param labels in lower case, from left to right, without the domain */
  explain(labels: readonly string[]): NameMeaning;
  resolve(request: NamingQuestion): Promise<Resolution>;
  /** @param labels the whole name below `in-addr.arpa` or `ip6.arpa`, in lower case */
  pointers?(labels: readonly string[], catalog: NamingCatalog): Promise<Pointers>;
}

/** A server of the fabric, as known to the node: an address or a host name, and its port. */
export interface FabricServer {
  readonly host: string;
  readonly port: number;
}

/** Creates a naming scheme that users can enable. */
export interface NamingSchemeFactory {
  readonly defaultDomain: string;
  /** @param servers the servers known to the node, with the connected one first */
  create(domain: string, servers: () => readonly FabricServer[]): Promise<NamingScheme>;
}

export function domainOf(labels: readonly string[], domains: readonly string[]): string | undefined {
  let best: { readonly domain: string; readonly length: number } | undefined;
  for (const domain of domains) {
    const own = domain.split(".");
    const tail = labels.slice(labels.length - own.length);
    const under = labels.length >= own.length && own.every((label, i) => tail[i] === label);
    if (under && own.length > (best?.length ?? 0)) best = { domain, length: own.length };
  }
  return best?.domain;
}
