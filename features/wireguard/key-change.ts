/**
 * Decides when a node may replace its WireGuard key as planned. Only servers spread the new key, so a node that works
 * without a server would lose this one until it returns. The change therefore waits for every such node.
 *
 * The view `nodes` is subscribed only while a change is due.
 */
import type { Clock } from "../../base/clock/index.ts";
import type { ControlClient, NodeListItem, ViewHandle } from "../../control/index.ts";
import type { FabricView } from "../../daemon/agent/index.ts";
import { wireguardLimits } from "../../overlay/index.ts";
import type { NodeRecord } from "../../registry/index.ts";

type Members = Pick<FabricView, "nodes" | "prefixes">;

export class KeyChange {
  readonly #client: Pick<ControlClient, "state" | "subscribe">;
  readonly #clock: Clock;
  #list: ViewHandle | undefined;
  /** Start of the time in which nothing has stood against the change. */
  #clearSinceMs: number | undefined;
  #awaited: readonly string[] = [];

  constructor(client: Pick<ControlClient, "state" | "subscribe">, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** The nodes that delay a change which is due. */
  get awaited(): readonly string[] {
    return this.#awaited;
  }

  /** Must be called periodically, because the answer depends on earlier calls. */
  isDue(members: Members, ageMs: number, lifetimeMs: number): boolean {
    if (ageMs < lifetimeMs) {
      this.close();
      return false;
    }
    this.#list ??= this.#client.subscribe("nodes");
    const { items, confirmed } = this.#list;
    const { connected, storeSilentMs, sinceMs } = this.#client.state;
    const isCurrent = connected && storeSilentMs === undefined && confirmed;
    const isAwaited = (node: NodeRecord) =>
      !(items.get(node.name) as NodeListItem | undefined)?.up &&
      ageMs - lifetimeMs < waitMaxMs(node, members);
    this.#awaited = isCurrent ? [...members.nodes.values().filter(isAwaited)].map(({ name }) => name) : [];
    if (!isCurrent || this.#awaited.length > 0) {
      this.#clearSinceMs = undefined;
      return false;
    }
    // A server that has just started counts all nodes as alive.
    const nowMs = this.#clock.monotonicMs();
    this.#clearSinceMs = Math.max(this.#clearSinceMs ?? nowMs, sinceMs);
    return nowMs - this.#clearSinceMs >= Math.min(wireguardLimits.keySettleMs, lifetimeMs / 10);
  }

  close(): void {
    this.#list?.forget();
    this.#list = undefined;
    this.#clearSinceMs = undefined;
    this.#awaited = [];
  }
}

/**
 * A node has blocks only until its lease ends. Where machines come and go, some ephemeral node is always down, so these
 * get a limit. A relay needs the key without any block.
 */
function waitMaxMs({ name, fabric }: NodeRecord, { prefixes }: Members): number {
  if (!fabric?.wireguard) return 0;
  if (!prefixes.get(name)?.length) return fabric.wireguard.isRelay ? wireguardLimits.keyWaitRelayMs : 0;
  return fabric.isEphemeral ? wireguardLimits.keyWaitEphemeralMs : Number.POSITIVE_INFINITY;
}
