/**
 * The catalog that DNS may reveal, by the rights of the agent's own token or of the anonymous one, because DNS queries
 * carry no token. Entries without read permission do not exist, as in Consul. Container names are exempt: they are
 * resolved only within their own network, and are not services of the catalog.
 *
 * Always holds: while the rights are unknown, no name is reported as existing or missing. A node that never reached a
 * server must not return NXDOMAIN, because clients would cache it.
 */
import { type Ip, parseIp } from "../../../base/addr/index.ts";
import { type Fault, faultOfMessage } from "../../../base/errors/index.ts";
import type {
  CatalogChange,
  CatalogReader,
  FederatedCatalog,
  KeyTree,
  MaybePromise,
  NodeAnswer,
  QueryAnswer,
  ReverseTarget,
  ServiceInstance,
} from "../../../dns/index.ts";
import { allRights, Rights } from "../../../registry/index.ts";
import type { RightsNow } from "../connection/rights-now.ts";

export class GuardedCatalog implements CatalogReader {
  readonly federation: FederatedCatalog | undefined;
  readonly #catalog: CatalogReader;
  readonly #rights: RightsNow;

  constructor(catalog: CatalogReader, rights: RightsNow) {
    this.#catalog = catalog;
    this.#rights = rights;
    this.federation = catalog.federation && guardedLinks(catalog.federation, rights);
  }

  service(name: string, datacenter: string): MaybePromise<readonly ServiceInstance[] | undefined> {
    return then(this.#rights.own, (rights) =>
      sees(rights, "service", name)
        ? then(this.#catalog.service(name, datacenter), (found) => found && instancesFor(rights, found))
        : undefined,
    );
  }

  node(name: string, datacenter: string): MaybePromise<NodeAnswer | undefined> {
    return then(this.#rights.own, (rights) =>
      sees(rights, "node", name) ? this.#catalog.node(name, datacenter) : undefined,
    );
  }

  query(name: string, datacenter: string): MaybePromise<QueryAnswer | undefined> {
    return this.#filtered(this.#catalog.query(name, datacenter), (found, rights) => {
      if (!found) return undefined;
      const seen = sees(rights, "service", found.service) ? instancesFor(rights, found.instances) : [];
      return { ...found, instances: seen };
    });
  }

  serviceAddresses(name: string, datacenter: string): MaybePromise<readonly Ip[]> {
    return then(this.#rights.own, (rights) =>
      sees(rights, "service", name) ? this.#catalog.serviceAddresses(name, datacenter) : [],
    );
  }

  nodes(datacenter: string): MaybePromise<readonly NodeAnswer[]> {
    return this.#filtered(this.#catalog.nodes(datacenter), (found, rights) =>
      found.filter(({ name }) => sees(rights, "node", name)),
    );
  }

  container(
    name: string,
    network: string,
    datacenter: string,
    project?: string,
  ): MaybePromise<readonly Ip[]> {
    return this.#catalog.container(name, network, datacenter, project);
  }

  reverse(ip: Ip): MaybePromise<readonly ReverseTarget[]> {
    return then(this.#catalog.reverse(ip), (found) =>
      found.every(({ kind }) => kind === "container")
        ? found
        : then(this.#rights.own, (rights) =>
            found.filter(({ kind, name }) => kind === "container" || sees(rights, kind, name)),
          ),
    );
  }

  keys(path: string): MaybePromise<KeyTree> {
    return this.#filtered(this.#catalog.keys(path), ({ values, complete }, rights) => ({
      values: new Map([...values].filter(([key]) => sees(rights, "key", key))),
      complete,
    }));
  }

  datacenters(): readonly string[] {
    return this.#catalog.datacenters();
  }

  staleSinceMs(): number | undefined {
    return this.#catalog.staleSinceMs?.();
  }

  ageMs(source: string): number | undefined {
    return this.#catalog.ageMs?.(source);
  }

  /** Reveals no more than Consul's `X-Consul-Results-Filtered-By-ACLs`: neither names nor numbers of hidden entries. */
  async whyHidden(source: string): Promise<string | undefined> {
    const [, kind, name = ""] = /^(?:remote\/[^/]+\/)?([^/]+)\/?(.*)$/s.exec(source) ?? [];
    if (kind === "container") return undefined;
    const rights = await this.#rights.own;
    const resource = kind === "service-address" ? "service" : kind;
    if ((resource === "service" || resource === "node") && !sees(rights, resource, name))
      return mayNotRead(`${resource} ${JSON.stringify(name)}`);
    if (rights === allRights || source.startsWith("remote/")) return undefined;
    const [datacenter = ""] = this.#catalog.datacenters();
    const count = async (catalog: CatalogReader) => {
      if (kind === "service") return (await catalog.service(name, datacenter))?.length;
      if (kind === "query") return (await catalog.query(name, datacenter))?.instances.length;
      if (kind === "keys") return (await catalog.keys(name)).values.size;
      return kind === "reverse" ? (await catalog.reverse(parseIp(name))).length : undefined;
    };
    if ((await count(this)) === (await count(this.#catalog))) return undefined;
    return mayNotRead(
      kind === "service" ? `the nodes of some instances of ${JSON.stringify(name)}` : `all of ${source}`,
    );
  }

  onChange(listener: (change: CatalogChange) => void): () => void {
    const stops = [this.#catalog.onChange(listener), this.#rights.onChange(() => listener({ kind: "all" }))];
    return () => {
      for (const stop of stops) stop();
    };
  }

  #filtered<T, R>(found: MaybePromise<T>, filter: (found: T, rights: Rights) => R): MaybePromise<R> {
    return then(found, (value) => then(this.#rights.own, (rights) => filter(value, rights)));
  }
}

/** Returns the reason if these rights hide the names of all services. Instances need the right to their node as well. */
export function whyAllHidden({ spec, rules }: Rights): string | undefined {
  const readsSome = (resource: string) =>
    spec.defaultAccess !== "deny" ||
    rules.some((rule) => rule.resource === resource && rule.access !== "deny");
  const unreadable = ["service", "node"].find((resource) => !readsSome(resource));
  return unreadable && mayNotRead(`any ${unreadable}`);
}

const hiddenFix = "give --acl-dns-token-file a token with the templated policy builtin/dns";

function mayNotRead(what: string): string {
  return `the agent's token may not read ${what}; ${hiddenFix}`;
}

/** Returns the words of a result of `whyHidden` or `whyAllHidden`. */
export function faultOfHidden(message: string): Fault {
  return faultOfMessage({ message, fix: hiddenFix });
}

/** The rules of this datacenter apply to the names of all others. */
function guardedLinks(federation: FederatedCatalog, current: RightsNow): FederatedCatalog {
  return {
    ...federation,
    service: (name, datacenter) =>
      then(current.own, (rights) =>
        sees(rights, "service", name)
          ? then(federation.service(name, datacenter), (remote) => ({
              ...remote,
              found: instancesFor(rights, remote.found),
            }))
          : { found: [] },
      ),
    node: (name, datacenter) =>
      then(current.own, (rights) =>
        sees(rights, "node", name) ? federation.node(name, datacenter) : { found: undefined },
      ),
    lastPolicy: (service) => {
      const policy = federation.lastPolicy(service);
      // The lookup of the service came first, so the rights are known.
      const rights = policy && current.own;
      return rights instanceof Rights && sees(rights, "service", service) ? policy : undefined;
    },
  };
}

function instancesFor(rights: Rights, all: readonly ServiceInstance[]): readonly ServiceInstance[] {
  return all.filter(({ node }) => sees(rights, "node", node));
}

function sees(rights: Rights, kind: "service" | "node" | "key", name: string): boolean {
  return rights.allows(kind, name, "read");
}

function then<T, R>(value: MaybePromise<T>, next: (value: T) => MaybePromise<R>): MaybePromise<R> {
  return value instanceof Promise ? value.then(next) : next(value);
}
