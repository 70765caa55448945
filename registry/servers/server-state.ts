/**
 * Derives the instances of the service `consul` from the records of the running servers. They are never stored as
 * catalog entries, so no agent's sync, deregistration or restore can remove them, and they count against no limit.
 *
 * A server that shares its process with an agent is an instance on that node, with the node's checks. Any other server
 * is not a node: its instance has a placeholder that DNS resolves, but no list of nodes contains.
 *
 * Cost: a few look-ups per server for each revision that changes a topic.
 */
import type { StoreItem } from "../../store/index.ts";
import { checksOn, derivedLivenessCheck, serviceOn } from "../catalog/catalog-reads.ts";
import { type CatalogState, type CatalogTopic, fold } from "../catalog/catalog-state.ts";
import { type Change, type ChangeAction, changePath } from "../change/change.ts";
import { serverKey } from "../keys.ts";
import type { NodeEntry, ServiceEntry, ServiceInstance } from "../model.ts";
import { decodeServer, type ServerEntry, serverService } from "./server-record.ts";

interface Placed {
  readonly server: ServerEntry;
  /** Node of the agent in the same process. */
  readonly host: NodeEntry | undefined;
  readonly instance: ServiceInstance;
}

export class ServerState {
  readonly #catalog: CatalogState;
  readonly #mark: (topic: CatalogTopic) => void;
  /** By id. */
  readonly #servers = new Map<string, ServerEntry>();
  /** By folded node name, oldest first. */
  #placed = new Map<string, Placed>();

  constructor(catalog: CatalogState, mark: (topic: CatalogTopic) => void) {
    this.#catalog = catalog;
    this.#mark = mark;
  }

  /** Returns false if the record is damaged. */
  put(id: string, { value, createRevision, modRevision }: StoreItem): boolean {
    const server = decodeServer(value);
    if (!server) return false;
    this.#servers.set(id, { ...server, id, createIndex: createRevision, modifyIndex: modRevision });
    this.#mark({ kind: "service", name: serverService });
    return true;
  }

  delete(id: string): void {
    if (this.#servers.delete(id)) this.#mark({ kind: "service", name: serverService });
  }

  revisionOf(id: string): number {
    return this.#servers.get(id)?.modifyIndex ?? 0;
  }

  keys(): readonly string[] {
    return [...this.#servers.keys()].map(serverKey);
  }

  /** Returns the servers with the names and addresses of their instances, oldest first. */
  list(): readonly ServerEntry[] {
    return [...this.#placed.values()].map(({ server, instance: { node } }) => ({
      ...server,
      name: node.name,
      address: node.address,
    }));
  }

  /** Updates the instances after a batch, marks their topics and returns their changes. */
  settle(): readonly Change[] {
    const before = this.#placed;
    this.#placed = new Map();
    const changes: Change[] = [];
    for (const server of [...this.#servers.values()].sort((a, b) => a.createIndex - b.createIndex)) {
      const placed = this.#place(server);
      const name = fold(placed.instance.node.name);
      const previous = before.get(name);
      const isUnchanged = previous !== undefined && isSame(previous, placed);
      this.#placed.set(name, isUnchanged ? previous : placed);
      if (!isUnchanged) changes.push(this.#changed(previous ? "modify" : "add", placed));
    }
    for (const [name, gone] of before)
      if (!this.#placed.has(name)) changes.push(this.#changed("delete", gone));
    if ((before.size === 0) !== (this.#placed.size === 0)) this.#mark({ kind: "services" });
    this.#catalog.serverInstances = [...this.#placed.values()].map(({ instance }) => instance);
    return changes;
  }

  #place(server: ServerEntry): Placed {
    const host = this.#catalog.nodes.get(fold(server.name));
    if (host?.fabric && host.id === server.id && !serviceOn(this.#catalog, host.name, serverService)) {
      const checks = checksOn(this.#catalog, host.name, "");
      return { server, host, instance: { node: host, service: serviceOf(server, host.name), checks } };
    }
    const { id, address, datacenter, createIndex, modifyIndex } = server;
    const name = this.#freeName(server.name);
    const node = { name, id, address, datacenter, meta: {}, taggedAddresses: {}, createIndex, modifyIndex };
    const service = serviceOf(server, name);
    const checks = [derivedLivenessCheck(node, true, modifyIndex)];
    return { server, host: undefined, instance: { node, service, checks } };
  }

  /** Clients identify an instance by its node's name, and one host may run an agent and several servers. */
  #freeName(hostName: string): string {
    let name = hostName;
    for (let count = 1; this.#catalog.nodes.has(fold(name)) || this.#placed.has(fold(name)); count++)
      name = `${hostName}-server${count === 1 ? "" : count}`;
    return name;
  }

  #changed(action: ChangeAction, { instance }: Placed): Change {
    this.#mark({ kind: "service", name: serverService });
    this.#mark({ kind: "instances" });
    this.#mark({ kind: "node", name: instance.node.name });
    const path = changePath.instance(serverService, fold(instance.node.name), serverService);
    return { path, action, subject: { kind: "instance", instance } };
  }
}

function isSame(a: Placed, b: Placed): boolean {
  if (a.server !== b.server || a.host !== b.host) return false;
  const before = a.instance.checks;
  const after = b.instance.checks;
  return !a.host || (before.length === after.length && before.every((check, at) => check === after[at]));
}

function serviceOf(server: ServerEntry, node: string): ServiceEntry {
  return {
    node,
    id: serverService,
    name: serverService,
    kind: "",
    tags: [],
    address: "",
    port: server.port,
    meta: { heddle_version: server.version },
    weights: { passing: 1, warning: 1 },
    enableTagOverride: false,
    taggedAddresses: {},
    createIndex: server.createIndex,
    modifyIndex: server.modifyIndex,
  };
}
