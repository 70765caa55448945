/**
 * View of the registry for reading with one token. Lists omit entries that the token may not read, and record that
 * they did. A request for a single entry by name is denied, where Consul denies it.
 */
import type { Ip } from "../../base/addr/index.ts";
import type {
  ChangeSubject,
  CheckEntry,
  CheckStatus,
  CoordinateEntry,
  EventEntry,
  KvEntry,
  NodeEntry,
  QueryEntry,
  RegistryReads,
  ServiceEntry,
  ServiceInstance,
  SessionEntry,
} from "../../registry/index.ts";
import { isSwarmServicesList } from "../../registry/index.ts";
import type { Viewer } from "./sight.ts";

/** The registry's revision and waiting for it, without access to its content. */
export type RegistryProgress = Pick<
  RegistryReads,
  | "datacenter"
  | "index"
  | "applied"
  | "barrier"
  | "isAlwaysCurrent"
  | "storeLoss"
  | "indexOf"
  | "park"
  | "leave"
  | "storeId"
  | "changesFrom"
  | "changesAfter"
  | "ownerChanges"
  | "contact"
  | "servers"
>;

/** The registry's content, filtered by the token's rights. */
export interface ContentReads
  extends Omit<
    RegistryReads,
    | Exclude<keyof RegistryProgress, "datacenter" | "index" | "indexOf">
    | "onChange"
    | "status"
    | "sinceSharedWriteMs"
    | "hasInstance"
    | "serviceOfNode"
    | "checkOfNode"
    | "kvUse"
    | "keyTtl"
    | "keyLeases"
    | "kvLockedBy"
    | "isLockDelayed"
    | "hasSessionTtl"
    | "acl"
    | "tenancy"
    | "networkPolicies"
    | "history"
    | "addressedServices"
    | "serviceRanges"
    | "publicAddresses"
  > {
  readonly history: Pick<RegistryReads["history"], "versions" | "rules">;
  readonly publicAddresses: Pick<RegistryReads["publicAddresses"], "ofService">;
}

export class GuardedReads implements ContentReads {
  readonly #registry: RegistryReads;
  readonly #rights: Viewer;
  #hasFiltered = false;

  constructor(registry: RegistryReads, rights: Viewer) {
    this.#registry = registry;
    this.#rights = rights;
  }

  /** Whether entries have been omitted since this view was created. False if that could reveal a tenant. */
  get hasFiltered(): boolean {
    return this.#hasFiltered && !this.#rights.isConfined;
  }

  get datacenter(): string {
    return this.#registry.datacenter;
  }

  get index(): number {
    return this.#registry.index;
  }

  indexOf(topic: Parameters<RegistryReads["indexOf"]>[0]): number {
    return this.#registry.indexOf(topic);
  }

  nodes(): readonly NodeEntry[] {
    return this.#only(this.#registry.nodes(), ({ name }) => this.#seesNode(name));
  }

  node(nameOrId: string): NodeEntry | undefined {
    const found = this.#registry.node(nameOrId);
    return found && this.#only([found], ({ name }) => this.#seesNode(name))[0];
  }

  isLive(node: string): boolean {
    return this.#registry.isLive(node);
  }

  liveness(node: string): ReturnType<RegistryReads["liveness"]> {
    return this.#registry.liveness(node);
  }

  serviceNames(): ReadonlyMap<string, readonly string[]> {
    const all = this.#registry.serviceNames();
    const seen = this.#only([...all], ([name]) => this.#seesService(name));
    return seen.length === all.size ? all : new Map(seen);
  }

  service(name: string): readonly ServiceInstance[] {
    return isSwarmServicesList(name.toLowerCase()) ? [] : this.#instances(this.#registry.service(name));
  }

  connect(name: string): readonly ServiceInstance[] {
    return this.#instances(this.#registry.connect(name));
  }

  providersOf(needs: readonly string[]): readonly ServiceInstance[] {
    return this.#instances(this.#registry.providersOf(needs));
  }

  serviceAddresses(name: string): readonly Ip[] {
    return this.#only(this.#registry.serviceAddresses(name), () => this.#seesService(name));
  }

  get publicAddresses(): ContentReads["publicAddresses"] {
    const all = this.#registry.publicAddresses;
    return { ofService: (name) => this.#only(all.ofService(name), () => this.#seesService(name)) };
  }

  servicesOfNode(node: string): readonly ServiceEntry[] {
    return this.#only(
      this.#registry.servicesOfNode(node).filter(({ name }) => !isSwarmServicesList(name)),
      (one) => this.#seesNode(one.node) && this.#seesService(one.name),
    );
  }

  checksOfNode(node: string, serviceId?: string): readonly CheckEntry[] {
    return this.#checks(this.#registry.checksOfNode(node, serviceId));
  }

  checksOfService(name: string): readonly CheckEntry[] {
    return this.#checks(this.#registry.checksOfService(name));
  }

  checksInState(state: CheckStatus | "any"): readonly CheckEntry[] {
    return this.#checks(this.#registry.checksInState(state));
  }

  atAddress(ip: Ip) {
    const { nodes, services } = this.#registry.atAddress(ip);
    return {
      nodes: this.#only(nodes, ({ name }) => this.#seesNode(name)),
      services: this.#instances(services),
    };
  }

  /** @throws REGISTRY_PERMISSION_DENIED, whether or not the key exists */
  kv(key: string): KvEntry | undefined {
    this.#rights.assert("key", key, "read");
    return this.#registry.kv(key);
  }

  kvList(prefix: string, max?: number): readonly KvEntry[] {
    const seen = this.#only(this.#registry.kvList(prefix), ({ key }) => this.#seesKey(key));
    return max === undefined ? seen : seen.slice(0, max);
  }

  /** A folder is listed if it contains a readable key, whatever the rule for its own name. */
  kvKeys(prefix: string, separator = ""): readonly string[] {
    return this.#only(this.#registry.kvKeys(prefix, separator), (name) => {
      const isFolder = separator !== "" && name.includes(separator, prefix.length);
      if (!isFolder) return this.#seesKey(name);
      return this.#rights.allowsReadingUnder(name) || this.kvKeys(name).length > 0;
    });
  }

  get history(): ContentReads["history"] {
    const { history } = this.#registry;
    return {
      versions: (key) => {
        this.#rights.assert("key", key, "read");
        return history.versions(key);
      },
      rules: () => this.#only([...history.rules()], ({ prefix }) => this.#seesKey(prefix)),
    };
  }

  session(id: string): SessionEntry | undefined {
    const found = this.#registry.session(id);
    return found && this.#sessions([found])[0];
  }

  sessions(): readonly SessionEntry[] {
    return this.#sessions(this.#registry.sessions());
  }

  sessionsOfNode(node: string): readonly SessionEntry[] {
    return this.#sessions(this.#registry.sessionsOfNode(node));
  }

  events(): readonly EventEntry[] {
    return this.#only(this.#registry.events(), ({ name }) => this.#rights.allows("event", name, "read"));
  }

  /** A query without a name is visible to clients that know its id, and to those that may do everything. */
  queries(): readonly QueryEntry[] {
    return this.#only(this.#registry.queries(), (query) =>
      isNamed(query)
        ? this.#rights.allows("query", query.name, "read")
        : this.#rights.allows("acl", "", "write"),
    );
  }

  /** @throws REGISTRY_PERMISSION_DENIED */
  query(id: string): QueryEntry | undefined {
    return this.#readable(this.#registry.query(id));
  }

  /** @throws REGISTRY_PERMISSION_DENIED */
  queryNamed(name: string): QueryEntry | undefined {
    return this.#readable(this.#registry.queryNamed(name));
  }

  /** Executing a query requires only the right to read its service. */
  resolveQuery(nameOrId: string): QueryEntry | undefined {
    if (this.#rights.hides("query", nameOrId)) return undefined;
    const query = this.#registry.resolveQuery(nameOrId);
    return query && this.#rights.hides("query", query.name) ? undefined : query;
  }

  coordinates(): readonly CoordinateEntry[] {
    return this.#only(this.#registry.coordinates(), ({ node }) => this.#seesNode(node));
  }

  coordinatesOfNode(node: string): readonly CoordinateEntry[] {
    return this.#only(this.#registry.coordinatesOfNode(node), (one) => this.#seesNode(one.node));
  }

  #readable(query: QueryEntry | undefined): QueryEntry | undefined {
    if (query && this.#rights.hides("query", query.name)) return undefined;
    if (query && isNamed(query)) this.#rights.assert("query", query.name, "read");
    return query;
  }

  #instances(all: readonly ServiceInstance[]): readonly ServiceInstance[] {
    return this.#only(
      all,
      ({ node, service }) => this.#seesNode(node.name) && this.#seesService(service.name),
    );
  }

  #checks(all: readonly CheckEntry[]): readonly CheckEntry[] {
    return this.#only(all, (check) => seesCheck(this.#rights, check));
  }

  #sessions(all: readonly SessionEntry[]): readonly SessionEntry[] {
    return this.#only(
      all,
      ({ node, tenant }) => this.#rights.seesTenant(tenant) && this.#rights.allows("session", node, "read"),
    );
  }

  #seesNode(name: string): boolean {
    return this.#rights.allows("node", name, "read");
  }

  #seesService(name: string): boolean {
    return this.#rights.allows("service", name, "read");
  }

  #seesKey(key: string): boolean {
    return this.#rights.allows("key", key, "read");
  }

  #only<T>(all: readonly T[], sees: (one: T) => boolean): readonly T[] {
    const seen = all.filter(sees);
    if (seen.length === all.length) return all;
    this.#hasFiltered = true;
    return seen;
  }
}

/** Reading a check of a service requires the right to read both the node and the service. */
export function seesCheck(rights: Viewer, check: Pick<CheckEntry, "node" | "serviceName">): boolean {
  return (
    rights.allows("node", check.node, "read") &&
    (check.serviceName === "" || rights.allows("service", check.serviceName, "read"))
  );
}

export function seesChange(rights: Viewer, subject: ChangeSubject): boolean {
  switch (subject.kind) {
    case "kv":
      return rights.allows("key", subject.entry.key, "read");
    case "node":
      return (
        rights.allows("node", subject.node.name, "read") && !rights.hidesNodeOf(subject.node.fabric?.tenant)
      );
    case "check":
      return seesCheck(rights, subject.check) && !rights.hidesNodeOf(subject.tenant);
    case "instance": {
      const { node, service } = subject.instance;
      if (rights.hidesNodeOf(node.fabric?.tenant)) return false;
      return rights.allows("node", node.name, "read") && rights.allows("service", service.name, "read");
    }
    default:
      return subject satisfies never;
  }
}

/** The template that matches every name has an empty name. */
export function isNamed({ name, template }: Pick<QueryEntry, "name" | "template">): boolean {
  return name !== "" || template !== undefined;
}
