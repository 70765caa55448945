/**
 * The owner of the addresses at which other machines reach this one: the agent, the server and its member of etcd all ask
 * it. A DHCP lease may arrive late or change, and the way to the servers may move to another link (underlay-choice.ts,
 * docs/internals/invariants.md#addresses-of-servers).
 *
 * Always holds: a node that loses its address continues to advertise it until there is another one, so the other nodes'
 * routes survive a short gap. That also holds across a restart, unless the host knows no other server. Such a host starts
 * with its loopback address, as a fabric of its own.
 *
 * Cost: two short dumps, and a route lookup per family and server, per burst of changes and at most twice a second. Routes
 * are listed only while a tunnel has the default route.
 */

import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { familyOf, type Ip, isLinkLocal, isLoopback, parseIp } from "../../../base/addr/index.ts";
import { type Clock, Runner, waitAtMost } from "../../../base/clock/index.ts";
import { detach, forEachEvent } from "../../../base/defects/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { type Problem, wordsOf } from "../../../base/problems/index.ts";
import { type Address, chosenRoute, type Kernel, type KernelEvent } from "../../../kernel/index.ts";
import { underlayLimits } from "../limits.ts";
import type { Log } from "../log.ts";
import { type AddressRecord, noRecord, readAddressRecord, writeAddressRecord } from "./address-record.ts";
import { FabricHosts } from "./fabric-hosts.ts";
import { chooseUnderlay, isTunnel, type UnderlayChoice } from "./underlay-choice.ts";

export type Underlay = readonly [Ip, ...Ip[]];

export interface NodeUnderlayOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  /** The only address, as set by the operator. If absent, addresses are detected and watched. */
  readonly advertise?: string | undefined;
  /** Addresses or names of the fabric's servers; default: those of the last start. */
  readonly servers?: readonly string[];
  /** The only address on which the server of this process listens. */
  readonly listensOn?: Ip | undefined;
  /** If absent, every start chooses the addresses again. */
  readonly dataDir?: string;
  readonly role?: "node" | "server";
  readonly log: Pick<Log, "info" | "warn">;
}

type Churn = { readonly delayMs: number; isOfLinks?(event: KernelEvent): boolean };

type Choice = UnderlayChoice & Pick<AddressRecord, "link">;

/** Time during which changes are gathered before the host is checked. */
const settleMs = 500;
const { underlayGuessMs, serverNameMs } = underlayLimits;
const loopback = parseIp("127.0.0.1");
const mainTable = 254;

export class NodeUnderlay {
  readonly #options: NodeUnderlayOptions;
  readonly #listeners = new Listeners<[addresses: Underlay]>();
  readonly #ending = new AbortController();
  readonly #runner: Runner;
  #servers: FabricHosts;
  #record: AddressRecord;
  #written: string;
  #isRemembering = false;
  #addresses: Underlay = [loopback];
  /** All addresses of the host. */
  #present: readonly Ip[] = [];
  /** False until the host has had the addresses during this process. */
  #isConfirmed = false;
  /** Monotonic time of the loss; undefined while the host has the addresses. */
  #lostAtMs: number | undefined;
  /** The indexes of the links that had an address beyond their link at the last check. */
  #addressed = new Set<number>();
  #churn: Churn | undefined;

  /** @throws DAEMON_OPTION_INVALID when the host has addresses, but has never had the one to be advertised */
  static async open(options: NodeUnderlayOptions): Promise<NodeUnderlay> {
    const underlay = new NodeUnderlay(options);
    const { addresses: before } = underlay.#record;
    const { advertise, clock } = options;
    if (advertise === undefined) {
      if (before.length === 0) await waitAtMost(clock, serverNameMs, underlay.#servers.resolve());
      await underlay.#look();
      return underlay;
    }
    const ip = parseIp(advertise);
    underlay.#addresses = [ip];
    await underlay.#look();
    const reachable = underlay.#present.filter((each) => !isLoopback(each) && !isLinkLocal(each));
    if (underlay.has(ip) || before.includes(ip) || reachable.length === 0) return underlay;
    throw new FabricError(
      "DAEMON_OPTION_INVALID",
      `advertise ${ip}: this node does not have that address; use one of ${reachable.join(", ")}, or give an address outside of a NAT as --public-address`,
    );
  }

  private constructor(options: NodeUnderlayOptions) {
    const { dataDir, role = "node", servers = [] } = options;
    const action = "find the underlay address";
    this.#runner = new Runner({
      action,
      clock: options.clock,
      pass: () => this.#poll(),
      onFailure: (error) => options.log.warn({ error }, action),
    });
    this.#options = options;
    const record = dataDir === undefined ? noRecord : readAddressRecord(dataDir, role);
    // A record that is missing must be written even without an address, or the node would count as one of an earlier release.
    this.#written = record.addresses.length === 0 ? "" : JSON.stringify(record);
    this.#record = servers.length > 0 ? { ...record, servers } : record;
    this.#servers = new FabricHosts(this.#record.servers);
    const [first, ...others] = this.#record.addresses;
    if (first !== undefined) this.#addresses = [first, ...others];
  }

  /** The first address is the node's primary one. */
  get addresses(): Underlay {
    return this.#addresses;
  }

  /** True if the host had this address at the last check. */
  has(ip: Ip): boolean {
    return this.#present.includes(ip);
  }

  /** Returns the address that has replaced this value of `--public-address`, or else that value. */
  publicIp(declared: Ip): Ip {
    const { publicAddress } = this.#record;
    return publicAddress?.declared === declared ? publicAddress.current : declared;
  }

  /** True if this value of `--public-address` was once the source of the machine's connections. */
  wasSeenAt(declared: Ip): boolean {
    return this.#record.publicAddress?.declared === declared;
  }

  /** Records where servers see the machine, and notifies the listeners of a change. */
  setPublicIp(declared: Ip, current: Ip): void {
    const from = this.publicIp(declared);
    this.#record = { ...this.#record, publicAddress: { declared, current } };
    this.remember();
    if (from === current) return;
    this.#options.log.info({ from, to: current }, "the public address changed; notifying the other nodes");
    this.#listeners.notify(this.#addresses);
  }

  /** Returns a function that unsubscribes. */
  onChange(listener: (addresses: Underlay) => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Checks the host now if it has had no address so far. The regular check waits for further changes first. */
  async lookIfMissing(): Promise<void> {
    if (!isLoopback(this.#addresses[0])) return;
    this.#runner.request();
    await this.#runner.caughtUp();
  }

  /** Watches until `close`. A further call only replaces `churn`. */
  follow(churn: Churn = this.#churn ?? { delayMs: 0 }): void {
    const isFollowing = this.#churn !== undefined;
    this.#churn = churn;
    if (isFollowing) return;
    const events = this.#options.kernel.events(["address", "route", "link"], this.#ending.signal);
    forEachEvent("follow the machine's address", events, (event) => {
      const isOfOthers = event.kind === "changed" && this.#addressed.isDisjointFrom(event.links);
      if (isOfOthers && this.#churn?.isOfLinks?.(event)) return;
      this.#runner.requestIn(Math.max(settleMs, this.#churn?.delayMs ?? 0));
    });
    this.#runner.requestIn(0);
  }

  /** Records the addresses, now and after each change. A start that may still be refused does not call it. Never throws. */
  remember(): void {
    const { dataDir, role = "node", log } = this.#options;
    const text = JSON.stringify(this.#record);
    this.#isRemembering = true;
    if (dataDir === undefined || text === this.#written) return;
    // One attempt per change, because a full disk would fail at every event.
    this.#written = text;
    try {
      writeAddressRecord(dataDir, role, this.#record);
    } catch (error) {
      log.warn({ error }, "record the address of this host; the next start may choose another");
    }
  }

  /** Replaces the servers, and resolves when the addresses lead to them. The last server of a fabric keeps its link. */
  async leadTo(servers: readonly Ip[]): Promise<void> {
    if (servers.length === 0 || servers.join() === this.#record.servers.join()) return;
    this.#record = { ...this.#record, servers };
    this.#servers = new FabricHosts(servers);
    this.#runner.request();
    await this.#runner.caughtUp();
  }

  close(): Promise<void> {
    this.#ending.abort();
    this.#listeners.clear();
    return this.#runner.close();
  }

  /** `isAlone` is true if this node works without any other host. */
  component(isAlone: boolean): ComponentStatus {
    const name = "underlay";
    const addresses = this.#addresses;
    const isFirst = isLoopback(addresses[0]);
    const problem: Problem = { code: "address-missing", facts: { kind: "node", addresses, isFirst } };
    if (isFirst && isAlone) return { name, state: "ok", summary: wordsOf(problem).summary };
    return statusRow(name, isFirst || this.#lostAtMs !== undefined ? [problem] : [], {
      ok: addresses.join(", "),
    });
  }

  async #poll(): Promise<void> {
    const { log } = this.#options;
    detach(
      "follow the machine's address",
      this.#servers.resolve().then((isNew) => isNew && this.#runner.requestIn(0)),
    );
    const from = this.#addresses;
    await this.#look();
    if (this.#addresses.join() !== from.join()) {
      log.info({ from, to: this.#addresses }, "the address of this host changed; notifying the other nodes");
      this.#listeners.notify(this.#addresses);
    }
    if (this.#isRemembering) this.remember();
  }

  async #look(): Promise<void> {
    const { kernel, clock, advertise } = this.#options;
    const all = await kernel.addresses();
    this.#present = all.map(({ ip }) => ip);
    this.#addressed = new Set(all.flatMap(({ ip, linkIndex }) => (isLinkLocal(ip) ? [] : linkIndex)));
    const kept = this.#addresses.filter((ip) => this.has(ip));
    const hasCurrent = !isLoopback(this.#addresses[0]) && kept.length === this.#addresses.length;
    const isFixed = advertise !== undefined;
    const choice: Choice =
      isFixed || (hasCurrent && this.#servers.isUnknown)
        ? { addresses: kept, link: this.#record.link, isGuess: false }
        : await this.#choose(all);
    const [first, ...others] = choice.addresses;
    if (first !== undefined && (isFixed || this.#mayTake(first, choice))) {
      this.#addresses = [first, ...others];
      this.#record = { ...this.#record, addresses: this.#addresses, link: choice.link };
      this.#isConfirmed = true;
      this.#lostAtMs = undefined;
    } else if (!isFixed && !this.#isConfirmed && first === undefined && this.#record.servers.length === 0)
      this.#addresses = [loopback];
    else this.#lostAtMs ??= clock.monotonicMs();
  }

  /** An address of another link or family often comes before the right one, which therefore gets some time. */
  #mayTake(ip: Ip, { isGuess, link }: Choice): boolean {
    const [previous] = this.#record.addresses;
    if (previous === undefined || ip === previous) return true;
    const hasLostIpv4 = familyOf(previous) === 4 && familyOf(ip) === 6;
    // Other nodes use IPv4 tunnels to this one as long as they have IPv4, so IPv6 alone would not be reachable.
    if (hasLostIpv4 && this.#isConfirmed) return false;
    const isSameLink = link === (this.#record.link ?? link);
    if (!isGuess && !hasLostIpv4 && (isSameLink || this.has(previous))) return true;
    const nowMs = this.#options.clock.monotonicMs();
    const leftMs = (this.#lostAtMs ?? nowMs) + underlayGuessMs - nowMs;
    if (leftMs > 0) this.#runner.requestIn(leftMs);
    return leftMs <= 0;
  }

  async #choose(addresses: readonly Address[]): Promise<Choice> {
    const { kernel, listensOn } = this.#options;
    const servers = this.#servers.addresses.filter((ip) => !this.has(ip));
    // Documentation addresses represent any external host; nothing is sent to them.
    const targets = [parseIp("192.0.2.1"), parseIp("2001:db8::1"), ...servers];
    const [links, v4, v6, ...toServers] = await Promise.all([
      kernel.links(),
      ...targets.map((ip) => chosenRoute(kernel, ip)),
    ]);
    const isTunnelled = links.some(
      (link) => isTunnel(link) && [v4, v6].some((path) => path?.linkIndex === link.index),
    );
    const routes = isTunnelled ? await kernel.routes({ table: mainTable }) : [];
    const paths = { ...(v4 && { 4: v4 }), ...(v6 && { 6: v6 }) };
    const toFabric =
      listensOn && this.has(listensOn) ? [listensOn] : toServers.flatMap((path) => path?.source ?? []);
    const sources = this.#record.usesDefaultRoute ? [] : toFabric;
    const choice = chooseUnderlay({ links, addresses, routes, paths, sources }, this.#record.addresses);
    const { linkIndex } = addresses.find(({ ip }) => ip === choice.addresses[0]) ?? {};
    return { ...choice, link: links.find(({ index }) => index === linkIndex)?.name };
  }
}
