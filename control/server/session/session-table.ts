/**
 * Sessions by node name. A name belongs to one identity: an agent with another id is refused while the first one is
 * alive, at this or another server. A second connection with the same id replaces the older stream, which is usually
 * dead without the server having noticed.
 *
 * A connection from another kernel does not replace it. It comes from a copy of the node's data directory, which holds
 * the same blocks and would assign their addresses a second time. A machine that was reset has to wait until the server
 * has missed its heartbeats.
 */
import { FabricError } from "../../../base/errors/index.ts";
import type { RegistryReads } from "../../../registry/index.ts";
import type { AgentIdentity } from "../../agent-identity.ts";
import { assertOwnName } from "../../trust/node-name.ts";

interface NodeSession {
  readonly id: string | undefined;
  readonly kernel: string | undefined;
  end(error: FabricError): void;
}

export class SessionTable<Session extends NodeSession> {
  readonly #registry: Pick<RegistryReads, "node" | "isLive">;
  readonly #sessions = new Map<string, Session>();

  constructor(registry: Pick<RegistryReads, "node" | "isLive">) {
    this.#registry = registry;
  }

  get size(): number {
    return this.#sessions.size;
  }

  /** @throws CONTROL_NODE_NAME_TAKEN */
  add({ name, id, kernel }: AgentIdentity, session: Session): void {
    assertOwnName(this.#registry, name);
    const key = name.toLowerCase();
    const existing = this.#sessions.get(key);
    const known = this.#registry.node(name);
    const knownId =
      known?.name.toLowerCase() === key && this.#registry.isLive(known.name) ? known.id : undefined;
    const liveId = existing ? existing.id : knownId?.toLowerCase();
    if (liveId !== undefined && liveId !== id) {
      throw new FabricError(
        "CONTROL_NODE_NAME_TAKEN",
        `join node "${name}": a live node with id ${liveId} has this name; rename one node, or stop the other and wait until its session expires`,
        { details: { node: name, id: liveId } },
      );
    }
    if (existing?.kernel !== undefined && kernel !== undefined && existing.kernel !== kernel) {
      throw new FabricError(
        "CONTROL_NODE_NAME_TAKEN",
        `join node "${name}": another machine uses the identity of this node; after a reboot, wait until the old session expires; if this one is a copy, empty its data directory and join with a new token`,
        { details: { node: name, id } },
      );
    }
    this.#sessions.set(key, session);
    existing?.end(
      new FabricError(
        "CONTROL_REPLACED",
        `keep session of node "${name}": a newer connection of the node replaced it; no action is needed`,
      ),
    );
  }

  remove(name: string, session: Session): void {
    const key = name.toLowerCase();
    if (this.#sessions.get(key) === session) this.#sessions.delete(key);
  }

  get(name: string): Session | undefined {
    return this.#sessions.get(name.toLowerCase());
  }

  /** In lower case. */
  names(): Iterable<string> {
    return this.#sessions.keys();
  }

  values(): Iterable<Session> {
    return this.#sessions.values();
  }
}
