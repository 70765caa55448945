/**
 * Adds, lists, changes and removes peers. Runs on servers.
 *
 * A new peer gets its addresses from its gateway, like a container, so that the blocks of that node carry its packets. The
 * gateway keeps them for a while, and for good once it sees the record. Only an addition and a new file need a running gateway.
 */
import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type * as z from "zod";
import { cidrFamily, familyOf } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { KeyedQueue } from "../../../base/queue/index.ts";
import { tenantOfNetwork } from "../../../base/tenancy/index.ts";
import { someOf } from "../../../base/text/index.ts";
import { type LabelChanges, type NetworkRecord, pinOf } from "../../../ipam/index.ts";
import { hasSegment } from "../../../overlay/index.ts";
import { containerServiceName, type NodeRecord, type RegistryReads } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import { peerLimits } from "../limits.ts";
import { changeAnswer, digestOf, type GatewayState, reserveAnswer, stateAnswer } from "../messages.ts";
import {
  addressesOf,
  definePeerSpec,
  expiryMs,
  invalidPeer,
  type PeerRecord,
  type PeerRoutes,
  type PeerSpec,
} from "../peer.ts";
import { currentRoute, defaultRoutes, type FabricRanges, fabricRanges } from "../peer-file.ts";
import { fileOf, type ShownPeer, showPeer } from "../shown-peer.ts";
import { batchPeersMax, firstOf, PeerRecords, peerNotFound, type StoredPeer } from "./peer-records.ts";

export interface DirectoryOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly registry: Pick<RegistryReads, "node" | "nodes" | "hasInstance"> &
    Parameters<typeof fabricRanges>[1];
  readonly dnsDomains?: readonly string[] | undefined;
  readonly networks: () => Promise<readonly NetworkRecord[]>;
  /** Returns the answer of each agent, or the reason why there is none. */
  readonly ask: (
    nodes: readonly string[],
    json: string,
  ) => Promise<ReadonlyMap<string, { readonly json: string } | { readonly reason: string }>>;
  /** Returns the set that declares a peer. */
  readonly setOf: (name: string) => Promise<string | undefined>;
}

/** Absent fields stay, and `null` removes one. */
export interface PeerChange {
  readonly labels?: LabelChanges;
  readonly expires?: string | null;
  readonly endpoint?: string | null;
  /** Records that the peer gets a file with the current settings. */
  readonly issuesFile?: boolean;
  /** For that file and later ones. */
  readonly routes?: PeerRoutes;
}

/** `unconfirmed` says why the gateway does not have the change yet. It gets it as soon as it can. */
export type Confirmed<T> = T & { readonly unconfirmed?: string };

export class PeerDirectory {
  readonly #options: DirectoryOptions;
  readonly #records: PeerRecords;
  /** By gateway, because an agent answers only a few questions at a time. */
  readonly #additions = new KeyedQueue({
    tasksMax: peerLimits.peerAdditionsMax,
    full: (what, max) => new FabricError("PEER_LIMIT", `${what}: ${max} additions are waiting; try again`),
  });

  constructor(options: DirectoryOptions) {
    this.#options = options;
    this.#records = new PeerRecords(options.store);
  }

  async specs(): Promise<readonly PeerSpec[]> {
    return (await this.#records.list()).map(({ spec }) => spec);
  }

  /** Asks the gateways for the state of each peer. */
  async list(isChosen: (spec: PeerSpec) => boolean = () => true): Promise<readonly ShownPeer[]> {
    const [all, ranges] = await Promise.all([this.#records.list(), this.#ranges()]);
    const peers = all.filter(({ spec }) => isChosen(spec));
    const nodes = [...new Set(peers.map(({ spec }) => spec.via))];
    const states = await this.#askAll(nodes, { kind: "peer-state" }, stateAnswer);
    return peers.map((peer) => this.#show(peer, ranges, states.get(peer.spec.via) ?? ""));
  }

  /** Without `via`, it chooses the gateway. @throws as `declare` */
  async add(
    given: Omit<PeerSpec, "via"> & { readonly via?: string; readonly routes?: PeerRoutes },
  ): Promise<Confirmed<ShownPeer>> {
    const spec = this.define({ ...given, via: given.via ?? (await this.#defaultGateway(given)) });
    if (expiryMs(spec) <= this.#options.clock.wallMs())
      throw invalidPeer(spec.name, `it would have expired at ${spec.expires}; give a later time`);
    const sharesName = this.#options.registry.hasInstance(
      containerServiceName(spec.name, spec.network),
      () => true,
    );
    const peer = await this.#inTurn(spec, async () => {
      const { routes } = given;
      const routesOf = routes ? () => routes : defaultRoutes(await this.#records.list());
      return this.#confirmed(firstOf(await this.#create([spec], routesOf)));
    });
    return { ...peer, ...(sharesName && { sharesName }) };
  }

  /** Returns the normal form, in which the gateway has the name of its node. @throws PEER_INVALID */
  define(spec: PeerSpec): PeerSpec {
    return definePeerSpec({ ...spec, via: this.#options.registry.node(spec.via)?.name ?? spec.via });
  }

  /** Checks what the fabric must have for a new peer. @throws PEER_INVALID */
  check<Network extends Pick<NetworkRecord, "name" | "pools" | "backend" | "deleting" | "labels">>(
    spec: PeerSpec,
    networks: readonly Network[],
  ): { readonly network: Network; readonly node: NodeRecord } {
    const fail = (why: string) => invalidPeer(spec.name, why);
    const network = networks.find(({ name, deleting }) => name === spec.network && !deleting);
    if (!network)
      throw fail(`there is no network ${JSON.stringify(spec.network)}; see \`heddle network ls\``);
    if (hasSegment(network))
      throw fail(
        `WireGuard cannot carry the frames of layer-2 network ${network.name}; choose a routed network`,
      );
    if (spec.ipv6 === false && !network.pools.some(({ cidr }) => cidrFamily(cidr) === 4))
      throw fail(`network ${network.name} has only IPv6; add an IPv4 pool with \`heddle network update\``);
    const node = this.#options.registry.node(spec.via);
    const owner = tenantOfNetwork(network);
    const isForeign = (node?.fabric?.tenant ?? owner) !== owner;
    // One message for both causes, so that a tenant does not learn the machines of others.
    if (owner !== undefined && (isForeign || !node?.fabric))
      throw fail(
        `its gateway runs no agent, or belongs to another owner than network ${network.name}; choose another --via`,
      );
    if (!node?.fabric)
      throw fail(`no node ${JSON.stringify(spec.via)} runs an agent; see \`heddle node ls\``);
    if (isForeign)
      throw fail(
        `node ${node.name} belongs to another owner than network ${network.name}; choose another --via`,
      );
    return { network, node };
  }

  /**
   * Creates the peers of a declaration, without waiting until their gateways serve them. It calls `beforeBatch` before each write.
   * @throws PEER_EXISTS, PEER_LIMIT, PEER_GATEWAY_FAILED, and as `check`
   */
  async declare(specs: readonly PeerSpec[], beforeBatch: () => void = () => undefined): Promise<void> {
    const routesOf = defaultRoutes(await this.#records.list());
    for (const batch of Map.groupBy(specs, ({ via }) => via)
      .values()
      .flatMap(batchesOf)) {
      beforeBatch();
      await this.#inTurn(firstOf(batch), () => this.#create(batch, routesOf));
    }
  }

  /** Changes the fields of a declared peer that `update` can change. @throws PEER_NOT_FOUND */
  async redeclare(spec: PeerSpec): Promise<void> {
    await this.#records.update(await this.#find("update", spec.name), (peer) => ({ ...peer, spec }));
  }

  /** @throws PEER_NOT_FOUND, PEER_DECLARED, PEER_INVALID, PEER_GATEWAY_FAILED */
  async update(name: string, change: PeerChange): Promise<Confirmed<ShownPeer>> {
    const known = await this.#find("update", name);
    if (!isDeepStrictEqual(changed(known.spec, change), known.spec))
      await this.#assertUndeclared("update", name);
    const ranges = await this.#ranges();
    const node = this.#options.registry.node(known.spec.via);
    const state = change.issuesFile && (await this.#ask(known.spec, { kind: "peer-state" }, stateAnswer));
    const updated = await this.#records.update(known, (peer) => {
      const spec = changed(peer.spec, change);
      if (!state || !node) return { ...peer, spec };
      return {
        ...peer,
        spec,
        issued: currentRoute(
          spec,
          addressesOf(peer),
          { node, port: state.port },
          ranges,
          change.routes ?? peer.issued.routes,
        ),
      };
    });
    return this.#confirmed(updated);
  }

  /** Removes a peer of a declaration, without waiting for its gateway. @throws PEER_NOT_FOUND */
  async undeclare(name: string): Promise<void> {
    await this.#records.remove(await this.#find("remove", name));
  }

  /** Returns a sentence for each of these gateways that cannot apply a change now. */
  async silentGateways(nodes: readonly string[]): Promise<readonly string[]> {
    const present = [...new Set(nodes)].filter((node) => this.#options.registry.node(node));
    const states = await this.#askSafely(present, { kind: "peer-state" }, stateAnswer);
    return [...states].flatMap(([node, state]) => {
      const why = typeof state === "string" ? state : state.problem;
      return why === undefined
        ? []
        : `gateway ${node} has not confirmed the change, so its peers may keep their access: ${why}`;
    });
  }

  /** Resolves when the gateway has ended the peer's traffic, or cannot be asked. @throws PEER_NOT_FOUND, PEER_DECLARED */
  async remove(name: string): Promise<Confirmed<{ readonly name: string; readonly via: string }>> {
    const peer = await this.#find("remove", name);
    await this.#assertUndeclared("remove", name);
    await this.#records.remove(peer);
    const { via } = peer.spec;
    const unconfirmed = await this.#whyUnconfirmed(via, { id: peer.id });
    return { name, via, ...(unconfirmed && { unconfirmed }) };
  }

  /** The servers would undo the change within seconds, and the operator would believe that an access has ended. */
  async #assertUndeclared(verb: string, name: string): Promise<void> {
    const set = await this.#options.setOf(name);
    if (set === undefined) return;
    throw new FabricError(
      "PEER_DECLARED",
      `${verb} peer "${name}": set "${set}" would undo that; change its declaration, and apply it`,
    );
  }

  async #create(
    specs: readonly PeerSpec[],
    routesOf: ReturnType<typeof defaultRoutes>,
  ): Promise<readonly StoredPeer[]> {
    const networks = await this.#options.networks();
    const checked = specs.map((spec) => ({
      ...this.check(spec, networks),
      spec,
      id: `peer-${randomBytes(6).toString("hex")}`,
    }));
    await this.#records.assertFree(specs);
    const peers = checked.map(({ id, spec: { name, network, labels = {}, ipv6 } }) => ({
      id,
      name,
      network,
      labels,
      ipv6,
    }));
    const shape = reserveAnswer.refine(({ addresses }) => addresses.length === peers.length);
    const { addresses: all, port } = await this.#ask(firstOf(specs), { kind: "peer-reserve", peers }, shape);
    const ranges = fabricRanges(networks, this.#options.registry);
    const records = checked.map(({ spec, id, network, node }, index) => {
      // A gateway of release 0.6.0 reserves both families.
      const addresses = (all[index] ?? []).filter((ip) => spec.ipv6 !== false || familyOf(ip) === 4);
      const pins = addresses.map((ip) => pinOf(network, ip));
      return {
        spec,
        id,
        pins,
        issued: currentRoute(spec, addresses, { node, port }, ranges, routesOf(network)),
      };
    });
    const gatewayKey = await this.#records.create(records);
    return records.map((record) => ({ ...record, gatewayKey }));
  }

  async #confirmed(peer: StoredPeer): Promise<Confirmed<ShownPeer>> {
    const { id, spec } = peer;
    const ranges = await this.#ranges();
    const unconfirmed = await this.#whyUnconfirmed(spec.via, { id, digest: digestOf(spec) });
    return { ...spec, file: fileOf(peer, ranges), ...(unconfirmed && { unconfirmed }) };
  }

  async #whyUnconfirmed(via: string, change: object): Promise<string | undefined> {
    // A node that has left carries no traffic, and has no agent that could confirm.
    if (!this.#options.registry.node(via)) return undefined;
    const answer = (await this.#askSafely([via], { kind: "peer-change", ...change }, changeAnswer)).get(via);
    return typeof answer === "string" ? answer : answer?.problem;
  }

  #show(peer: StoredPeer, ranges: FabricRanges, state: GatewayState | string): ShownPeer {
    const { registry, clock } = this.#options;
    return showPeer(peer, { ranges, node: registry.node(peer.spec.via), state, nowMs: clock.wallMs() });
  }

  /** The first of these that is a single node: those with a public address, the present gateways, and all nodes. */
  async #defaultGateway({ name, network }: Pick<PeerSpec, "name" | "network">): Promise<string> {
    const { registry, networks } = this.#options;
    const owner = tenantOfNetwork((await networks()).find((each) => each.name === network));
    const mayServe = (node: string) => (registry.node(node)?.fabric?.tenant ?? owner) === owner;
    const nodes = registry.nodes().filter((node) => node.fabric && mayServe(node.name));
    const namesOf = (some: readonly NodeRecord[]) => some.map((node) => node.name);
    const reachable = namesOf(nodes.filter(({ fabric }) => fabric?.wireguard?.publicAddress));
    const [only] =
      [reachable, (await this.#records.gateways()).filter(mayServe), namesOf(nodes)].find(
        (some) => some.length === 1,
      ) ?? [];
    if (only !== undefined) return only;
    const choice = someOf(reachable.length > 0 ? reachable : namesOf(nodes));
    throw invalidPeer(
      name,
      choice
        ? `several nodes could be its gateway (${choice}); choose one with --via`
        : "no node could be its gateway; start an agent",
    );
  }

  async #find(verb: string, name: string): Promise<PeerRecord> {
    const peer = await this.#records.get(name.slice(0, 80));
    if (!peer) throw peerNotFound(verb, name);
    return peer;
  }

  async #ranges(): Promise<FabricRanges> {
    const { networks, registry, dnsDomains } = this.#options;
    return { ...fabricRanges(await networks(), registry), dnsDomains };
  }

  #inTurn<T>({ name, via }: PeerSpec, task: () => Promise<T>): Promise<T> {
    return this.#additions.run(via, task, `add peer "${name}"`);
  }

  /** @throws PEER_GATEWAY_FAILED */
  async #ask<T extends object>({ name, via }: PeerSpec, question: object, shape: z.ZodType<T>): Promise<T> {
    const answer = (await this.#askAll([via], question, shape)).get(via) ?? "";
    if (typeof answer !== "string") return answer;
    throw new FabricError("PEER_GATEWAY_FAILED", `set up peer "${name}" on gateway ${via}: ${answer}`);
  }

  /** For questions after a change is stored, whose failure must not become an error. */
  #askSafely<T extends object>(nodes: readonly string[], question: object, shape: z.ZodType<T>) {
    return this.#askAll(nodes, question, shape).catch(
      (error) => new Map(nodes.map((node) => [node, messageOf(error)])),
    );
  }

  /** Returns the answer of each node, or the reason why there is none. */
  async #askAll<T extends object>(nodes: readonly string[], question: object, shape: z.ZodType<T>) {
    const replies = await this.#options.ask(nodes, JSON.stringify(question));
    const read = (json: string) =>
      shape.safeParse(parseOrNull(json)).data ?? "its answer has another format; install the same release";
    return new Map(
      replies.entries().map(([node, reply]) => [node, "json" in reply ? read(reply.json) : reply.reason]),
    );
  }
}

/** A question has at most 8 KiB, and a definition is larger than its part of one. */
const batchBytesMax = 7000;

function* batchesOf(specs: readonly PeerSpec[]): Generator<readonly PeerSpec[]> {
  let batch: PeerSpec[] = [];
  for (const spec of specs) {
    if (
      batch.length === batchPeersMax ||
      (batch.length > 0 && JSON.stringify([...batch, spec]).length > batchBytesMax)
    ) {
      yield batch;
      batch = [];
    }
    batch.push(spec);
  }
  if (batch.length > 0) yield batch;
}

function changed(spec: PeerSpec, change: PeerChange): PeerSpec {
  const { expires, endpoint, labels, ...fixed } = { ...spec, ...change };
  const merged = Object.entries({ ...spec.labels, ...labels });
  return definePeerSpec({
    ...fixed,
    labels: Object.fromEntries(merged.filter((label): label is [string, string] => label[1] !== null)),
    ...(typeof expires === "string" && { expires }),
    ...(typeof endpoint === "string" && { endpoint }),
  });
}

function parseOrNull(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    return null;
  }
}
