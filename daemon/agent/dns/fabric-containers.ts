/**
 * The containers of the fabric for DNS, including those whose names are still on their way.
 *
 * Always holds: a query waits only for a container that was starting when the query came, and the waiting queries of one
 * network leave room for those of the others.
 */
import type { Ip } from "../../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { detach } from "../../../base/defects/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { AddressHost, ContainerDirectory, NameHolder } from "../../../dns/index.ts";
import { containerServiceName } from "../../../registry/index.ts";
import type { AddressUse } from "../../process/address-messages.ts";
import type { BalancedAddresses } from "./hooks.ts";
import type { ViewCatalog } from "./view-catalog.ts";

export const startingLimits = {
  /** Time that a query waits for the name of a starting container, or the address of a new Swarm service. Docker's resolver gives up after 4 s. */
  nameWaitMs: 3000,
  /** Time that a query waits for containers that start on the client's node, and may have the same name. */
  localWaitMs: 750,
  /** Queries that wait so, per network; further reverse queries get SERVFAIL. */
  waitingPerNetworkMax: 256,
  /** The same for all networks. */
  waitingMax: 512,
} as const;

const pollMs = 20;
const shortId = /^[0-9a-f]{12}(\.|$)/;

export interface FabricContainersOptions {
  readonly node: string;
  readonly clock: Clock;
  readonly views: Pick<ViewCatalog, "holders" | "starting" | "reverse">;
  readonly hostOf: (ip: Ip) => AddressHost | undefined;
  /** Asks the node of the address, which may be this one. Undefined: ask again. */
  readonly useOf: (node: string, ip: Ip) => Promise<AddressUse | undefined>;
  readonly balanced?: BalancedAddresses | undefined;
  /** Resolves with true when a container of this node reaches these addresses through the network, and with false if it never will. */
  readonly leadTo?: (addresses: readonly Ip[], network: string, client: Ip) => Promise<boolean>;
}

export class FabricContainers implements ContainerDirectory {
  readonly #options: FabricContainersOptions;
  /** Number of waiting queries by network. */
  readonly #waiting = new Map<string, number>();
  #waitingCount = 0;

  constructor(options: FabricContainersOptions) {
    this.#options = options;
  }

  async holders(name: string, network: string): Promise<readonly NameHolder[]> {
    const { views, node } = this.#options;
    return views.holders(name, network, node);
  }

  async stableAddresses(name: string, network: string, client: Ip): Promise<readonly Ip[]> {
    const { balanced, leadTo } = this.#options;
    if (!balanced || !leadTo) return [];
    const read = () => balanced(containerServiceName(name, network));
    if (!read()) await this.#until(network, startingLimits.nameWaitMs, async () => read() !== undefined);
    const addresses = read();
    // A client such as nginx would keep the addresses of the tasks for good.
    if (!addresses) throw unknown(name, "the service has no address yet");
    return addresses.length > 0 && (await leadTo(addresses, network, client)) ? addresses : [];
  }

  hostOf(ip: Ip): AddressHost | undefined {
    return this.#options.hostOf(ip);
  }

  async isInUse(ip: Ip, hasOwner: boolean): Promise<boolean> {
    const { views, useOf } = this.#options;
    const { node = "", network } = this.hostOf(ip) ?? {};
    if (network === undefined) return false;
    const isStarting = (await views.starting(network)).includes(ip);
    if (hasOwner && !isStarting) return false;
    let use = (isStarting ? "named" : undefined) as AddressUse | undefined;
    const isNamed = async () => (await views.reverse(ip)).some(({ kind }) => kind === "container");
    await this.#until(network, startingLimits.nameWaitMs, async () => {
      use ??= await useOf(node, ip);
      return use === "named" ? isNamed() : use !== undefined;
    });
    if (use === undefined && !(await isNamed()))
      throw unknown(ip, `node "${node}" has not told its use in time`);
    return use !== "free";
  }

  async whileStarting(
    name: string,
    networks: readonly string[],
    lookUp: () => Promise<readonly Ip[]>,
    isForeign?: () => Promise<boolean>,
  ): Promise<readonly Ip[]> {
    const lists = networks.map((network) => this.#options.views.starting(network));
    const awaited = new Set((await Promise.all(lists.map(async (list) => list))).flat());
    // A start may have ended while its list was on the way.
    if (awaited.size === 0) return lists.some((list) => list instanceof Promise) ? lookUp() : [];
    let ips: readonly Ip[] = [];
    let isOfOutside = false;
    const askOutside = async () => {
      isOfOutside = (await isForeign?.()) === true;
    };
    detach("look up a name outside", askOutside());
    const isOver = await this.#until(networks[0] ?? "", startingLimits.nameWaitMs, async () => {
      const areNamed = await this.#areNamed(networks, awaited);
      ips = await lookUp();
      return ips.length > 0 || areNamed || isOfOutside;
    });
    // Any other name may belong to the LAN, which a hanging engine must not take away.
    if (!isOver && shortId.test(name)) throw unknown(name, "a starting container has no name yet");
    return ips;
  }

  async localStarts(network: string): Promise<void> {
    const { views, node } = this.#options;
    const awaited = new Set((await views.starting(network)).filter((ip) => this.hostOf(ip)?.node === node));
    if (awaited.size > 0)
      await this.#until(network, startingLimits.localWaitMs, () => this.#areNamed([network], awaited));
  }

  async #areNamed(networks: readonly string[], awaited: ReadonlySet<Ip>): Promise<boolean> {
    const lists = await Promise.all(networks.map(async (network) => this.#options.views.starting(network)));
    return !lists.flat().some((ip) => awaited.has(ip));
  }

  /** Returns false if the time has run out, or too many queries wait. */
  async #until(anyCase: string, waitMs: number, isDone: () => Promise<boolean>): Promise<boolean> {
    const { clock } = this.#options;
    const { waitingPerNetworkMax, waitingMax } = startingLimits;
    const network = anyCase.toLowerCase();
    if ((this.#waiting.get(network) ?? 0) >= waitingPerNetworkMax || this.#waitingCount >= waitingMax)
      return false;
    let isWaiting = true;
    const poll = async () => {
      while (isWaiting && !(await isDone())) await clock.sleep(pollMs);
      return true;
    };
    this.#count(network, 1);
    try {
      return (await waitAtMost(clock, waitMs, poll())) ?? false;
    } finally {
      isWaiting = false;
      this.#count(network, -1);
    }
  }

  #count(network: string, change: 1 | -1): void {
    const count = (this.#waiting.get(network) ?? 0) + change;
    if (count > 0) this.#waiting.set(network, count);
    else this.#waiting.delete(network);
    this.#waitingCount += change;
  }
}

function unknown(name: string, why: string): FabricError {
  return new FabricError(
    "DAEMON_NAME_UNAVAILABLE",
    `look up ${name}: ${why}; check \`heddle status --fabric\``,
  );
}
