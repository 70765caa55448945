/**
 * Watches the addresses at which other nodes reach this one. A DHCP lease may arrive late or change, and the default
 * route may move to another uplink (see underlay-choice.ts).
 *
 * Always holds: a node that loses its address continues to advertise it until there is another one, so the other nodes'
 * routes survive a short gap. A host without any address starts with its loopback address, as a fabric of its own.
 *
 * Cost: two route lookups and two short dumps per burst of changes, at most twice a second. Routes are listed only
 * while a tunnel has the default route.
 */

import { type ComponentStatus, statusRow } from "../../../api/index.ts";
import { familyOf, type Ip, isLinkLocal, isLoopback, parseIp } from "../../../base/addr/index.ts";
import { type Clock, Runner } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import { chosenRoute, type Kernel } from "../../../kernel/index.ts";
import type { Log } from "../../process/log.ts";
import { hostChangeLimits } from "./limits.ts";
import { chooseUnderlay, isTunnel, type UnderlayChoice } from "./underlay-choice.ts";

export type Underlay = readonly [Ip, ...Ip[]];

export interface NodeUnderlayOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  /** The only address, as set by the operator. If absent, addresses are detected and watched. */
  readonly advertise?: string;
  readonly log: Pick<Log, "info" | "warn">;
}

/** Time during which changes are gathered before the host is checked. */
const settleMs = 500;
const { underlayGuessMs } = hostChangeLimits;
const loopback = parseIp("127.0.0.1");
const mainTable = 254;

export class NodeUnderlay {
  readonly #options: NodeUnderlayOptions;
  readonly #listeners = new Listeners<[addresses: Underlay]>();
  readonly #ending = new AbortController();
  readonly #runner: Runner;
  #addresses: Underlay;
  /** Monotonic time of the loss; undefined while the host has the addresses. */
  #lostAtMs: number | undefined;

  /** @throws DAEMON_OPTION_INVALID when the host has addresses, but not the one to be advertised */
  static async open(options: NodeUnderlayOptions): Promise<NodeUnderlay> {
    const { advertise } = options;
    if (advertise === undefined) {
      const [first = loopback, ...others] = (await observe(options.kernel, [])).addresses;
      return new NodeUnderlay(options, [first, ...others]);
    }
    const ip = parseIp(advertise);
    const own = (await options.kernel.addresses()).map((address) => address.ip);
    const reachable = own.filter((each) => !isLoopback(each) && !isLinkLocal(each));
    if (!own.includes(ip) && reachable.length > 0)
      throw new FabricError(
        "DAEMON_OPTION_INVALID",
        `advertise ${ip}: this node does not have that address; use one of ${reachable.join(", ")}`,
      );
    return new NodeUnderlay(options, [ip]);
  }

  private constructor(options: NodeUnderlayOptions, addresses: Underlay) {
    const action = "find the underlay address";
    this.#runner = new Runner({
      action,
      clock: options.clock,
      pass: () => this.#poll(),
      onFailure: (error) => options.log.warn({ error }, action),
    });
    this.#options = options;
    this.#addresses = addresses;
  }

  /** The first address is the node's primary one. */
  get addresses(): Underlay {
    return this.#addresses;
  }

  /** Returns a function that unsubscribes. */
  onChange(listener: (addresses: Underlay) => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Watches until `close`. */
  follow(churn: { readonly delayMs: number } = { delayMs: 0 }): void {
    const events = this.#options.kernel.events(["address", "route", "link"], this.#ending.signal);
    void (async () => {
      for await (const _ of events) this.#runner.requestIn(Math.max(settleMs, churn.delayMs));
    })();
    this.#runner.requestIn(0);
  }

  close(): Promise<void> {
    this.#ending.abort();
    this.#listeners.clear();
    return this.#runner.close();
  }

  /** `isAlone` is true if this node works without any other host. */
  component(isAlone: boolean): ComponentStatus {
    const name = "underlay";
    const shown = this.#addresses.join(", ");
    const missing = (summary: string) =>
      statusRow(name, [{ code: "address-missing", summary, fix: "check the host's network configuration" }]);
    if (isLoopback(this.#addresses[0])) {
      const summary = "this host has no address yet; other nodes can reach it once it has one";
      return isAlone ? { name, state: "ok", summary } : missing(summary);
    }
    if (this.#lostAtMs === undefined) return { name, state: "ok", summary: shown };
    return missing(
      `this host lost the address ${shown}; other nodes cannot reach it until it has an address again`,
    );
  }

  async #poll(): Promise<void> {
    const { kernel, clock, advertise } = this.#options;
    if (advertise !== undefined) {
      const isThere = (await kernel.addresses()).some(({ ip }) => ip === this.#addresses[0]);
      this.#lostAtMs = isThere ? undefined : (this.#lostAtMs ?? clock.monotonicMs());
      return;
    }
    const { addresses, isGuess } = await observe(kernel, this.#addresses);
    const [first, ...others] = addresses;
    const [previous] = this.#addresses;
    const isNew = isLoopback(previous);
    // Other nodes use IPv4 tunnels to this one as long as they have IPv4, so IPv6 alone would not be reachable.
    const hasLostIpv4 = !isNew && first !== undefined && familyOf(previous) === 4 && familyOf(first) === 6;
    const isTooEarly = isGuess && !isNew && !this.#isLostFor(underlayGuessMs);
    if (first === undefined || hasLostIpv4 || isTooEarly) {
      if (!isNew) this.#lostAtMs ??= clock.monotonicMs();
      if (isTooEarly) this.#runner.requestIn(underlayGuessMs);
      return;
    }
    this.#lostAtMs = undefined;
    if (addresses.join() !== this.#addresses.join()) this.#move([first, ...others]);
  }

  #isLostFor(ms: number): boolean {
    return this.#lostAtMs !== undefined && this.#options.clock.monotonicMs() - this.#lostAtMs >= ms;
  }

  #move(addresses: Underlay): void {
    const { log } = this.#options;
    log.info(
      { from: this.#addresses, to: addresses },
      "the address of this host changed; notifying the other nodes",
    );
    this.#addresses = addresses;
    this.#listeners.notify(addresses);
  }
}

async function observe(kernel: Kernel, current: readonly Ip[]): Promise<UnderlayChoice> {
  // Documentation addresses represent any external host; nothing is sent to them.
  const [v4, v6, addresses, links] = await Promise.all([
    chosenRoute(kernel, parseIp("192.0.2.1")),
    chosenRoute(kernel, parseIp("2001:db8::1")),
    kernel.addresses(),
    kernel.links(),
  ]);
  const sources = [v4, v6].flatMap((path) => path?.source ?? []);
  if (current.length > 0 && sources.join() === current.join()) return { addresses: current, isGuess: false };
  const isTunnelled = links.some(
    (link) => isTunnel(link) && [v4, v6].some((path) => path?.linkIndex === link.index),
  );
  const routes = isTunnelled ? await kernel.routes({ table: mainTable }) : [];
  const paths = { ...(v4 && { 4: v4 }), ...(v6 && { 6: v6 }) };
  return chooseUnderlay({ links, addresses, routes, paths }, current);
}
