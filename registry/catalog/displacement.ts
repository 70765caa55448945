/**
 * A host's address is no identity: providers give the address of a vanished machine to the next one. A node that is down
 * is *displaced* once a living node has its address. The other nodes then treat it as outside of the fabric, so they send
 * nothing for it to that address. It keeps its name, its lease and its blocks, and loses the mark when it returns.
 *
 * Two sites may use the same private address. In a fabric with public addresses, such a node is therefore displaced only
 * on evidence that both nodes are at one site.
 *
 * The mark is stored, because it must outlast the living node. Runs on one server per store at a time.
 * Cost: one pass over the nodes after a change of a node or its checks, at most once per `displacementDelayMs`.
 */
import { type Ip, isPublicIp } from "../../base/addr/index.ts";
import { type Clock, Runner } from "../../base/clock/index.ts";
import type { Store } from "../../store/index.ts";
import { encodeNode } from "../codec.ts";
import { liveKey, nodeKey } from "../keys.ts";
import { defaultZone, livenessCheckId, type NodeEntry, type NodeRecord } from "../model.ts";
import type { RegistryReads } from "../reads.ts";
import { transaction } from "../transaction.ts";
import { topicKey } from "../wait/topic.ts";
import { hasPublicAddress } from "../wireguard-identity.ts";

const displacementDelayMs = 200;
const nodesTopic = topicKey({ kind: "nodes" });
const checksTopic = topicKey({ kind: "nodeChecks", node: "" });

/** Returns the underlay addresses that lead to the node. */
export function underlayOf({ fabric }: Pick<NodeRecord, "fabric">): readonly Ip[] {
  return fabric && !fabric.isDisplaced ? fabric.underlay : [];
}

export interface DisplacementOptions {
  readonly store: Store;
  readonly registry: RegistryReads;
  readonly clock: Clock;
  readonly onDisplaced: (node: string, by: string) => void;
  readonly onFailure: (error: unknown) => void;
}

export class Displacement {
  readonly #options: DisplacementOptions;
  readonly #runner: Runner;
  readonly #unsubscribe: () => void;
  /** The store does not say since when a node is down that was down before this revision. */
  readonly #firstRevision: number;

  constructor(options: DisplacementOptions) {
    const { registry, clock, onFailure } = options;
    this.#options = options;
    this.#firstRevision = registry.index;
    this.#runner = new Runner({
      action: "mark the nodes whose addresses other nodes have",
      clock,
      pass: () => this.#pass(),
      retryMs: 1000,
      onFailure,
    });
    this.#unsubscribe = registry.onChange(({ topics }) => {
      if (topics.has(nodesTopic) || topics.values().some((topic) => topic.startsWith(checksTopic)))
        this.#runner.requestIn(displacementDelayMs);
    });
    this.#runner.requestIn(displacementDelayMs);
  }

  close(): Promise<void> {
    this.#unsubscribe();
    return this.#runner.close();
  }

  async #pass(): Promise<void> {
    const { registry, onDisplaced } = this.#options;
    const members = registry.nodes().filter(({ fabric }) => fabric);
    const { living = [], down = [] } = Object.groupBy(members, ({ name }) =>
      registry.isLive(name) ? "living" : "down",
    );
    const marks = living
      .filter(({ fabric }) => fabric?.isDisplaced)
      .map((node) => () => this.#mark(node, false));
    const unmarked = down.filter(({ fabric }) => !fabric?.isDisplaced);
    const holders = Map.groupBy(
      unmarked.length > 0 ? living.flatMap((node) => underlayOf(node).map((ip) => ({ ip, node }))) : [],
      ({ ip }) => ip,
    );
    const isOneSite = !members.some(({ fabric }) => hasPublicAddress(fabric));
    for (const node of unmarked) {
      const holder = underlayOf(node)
        .flatMap((ip) => holders.get(ip) ?? [])
        .find(({ ip, node: other }) => isOneSite || isPublicIp(ip) || this.#replaces(other, node));
      if (!holder) continue;
      marks.push(async () => {
        const isMarked = await this.#mark(node, true);
        if (isMarked) onDisplaced(node.name, holder.node.name);
        return isMarked;
      });
    }
    // A write fails only after a change that leads to another pass.
    for (const mark of marks) if (!this.#runner.isClosed) await mark();
  }

  /** Without zones, the evidence is that the two never ran together: the living node joined after the other was gone. */
  #replaces(living: NodeEntry, down: NodeEntry): boolean {
    const zone = living.fabric?.zone;
    if (zone !== down.fabric?.zone) return false;
    const downSince = this.#options.registry.checkOfNode(down.name, livenessCheckId)?.modifyIndex ?? 0;
    return zone !== defaultZone || living.createIndex > Math.max(downSince, this.#firstRevision);
  }

  async #mark(node: NodeEntry, isDisplaced: boolean): Promise<boolean> {
    if (!node.fabric) return false;
    const { isDisplaced: _, ...fabric } = node.fabric;
    const key = nodeKey(node.name);
    const value = encodeNode({ ...node, fabric: { ...fabric, ...(isDisplaced && { isDisplaced }) } });
    const unchanged = [
      { key, modRevision: node.modifyIndex },
      { key: liveKey(node.name), exists: !isDisplaced },
    ];
    const { succeeded } = await this.#options.store.txn(transaction(unchanged, [{ op: "put", key, value }]));
    return succeeded;
  }
}
