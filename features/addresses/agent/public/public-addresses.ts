/**
 * Announces the public addresses that this node can serve: by BGP if it has a router as a peer, and by the election of
 * features/addresses/kernel/public/ if the address is on one of its LANs.
 *
 * Always holds: an address is announced only after the balancing table has it, because that table closes the node's own
 * ports there. An address that a node of the fabric has is ignored.
 *
 * Cost: nothing in a fabric without public addresses; else one pass over the node's registrations per change of them.
 */
import { isDeepStrictEqual } from "node:util";
import {
  type Cidr,
  cidrFirst,
  familyOf,
  hostCidr,
  type Ip,
  rangeCidrs,
  rangeContains,
} from "../../../../base/addr/index.ts";
import { type Clock, every, type Timer } from "../../../../base/clock/index.ts";
import { detach } from "../../../../base/defects/index.ts";
import { describeFault, type Fault, faultOfMessage, prefixed } from "../../../../base/errors/index.ts";
import { Listeners } from "../../../../base/listeners/index.ts";
import { servedMetric } from "../../../../bgp/index.ts";
import type { BalancedServiceItem, ViewHandle } from "../../../../control/index.ts";
import type { NodeFacts } from "../../../../daemon/agent/index.ts";
import { type Announced, type Log, reportLimits } from "../../../../daemon/process/index.ts";
import type { Address, Kernel } from "../../../../kernel/index.ts";
import { announcedTable, type BalancerChange, type NodeDesired } from "../../../../overlay/index.ts";
import { type AgentState, NetworkReach, readPublicRecords } from "../../../../registry/index.ts";
import type { NodeBgp } from "../../../bgp/agent/node-bgp.ts";
import {
  type LanAnnouncer,
  type LanFacts,
  lanOf,
  loadLanAnnouncer,
  readLans,
} from "../../kernel/public/index.ts";
import { type Offers, readOffers, writeOffers } from "./offers.ts";
import { type PublicEntry, planEntries, servedAddresses } from "./plan.ts";

export interface PublicAddressesOptions {
  readonly kernel: Kernel;
  readonly clock: Clock;
  readonly log: Pick<Log, "info" | "warn">;
  readonly fabric: Pick<ViewHandle, "items">;
  /** The view `service-addresses`. */
  readonly services: Pick<ViewHandle, "items" | "onChange">;
  readonly registrations: Pick<AgentState, "services" | "checks" | "onChange">;
  readonly bgp: Pick<NodeBgp, "hasRouter" | "reachesRouter">;
  readonly offersFile: string;
  /** Returns the owners outside of the catalog that this node can serve now. */
  readonly offers: () => Offers;
  /** Called when this part's share of the desired state has changed. */
  readonly onDesired: () => void;
  readonly onAnnounced: () => void;
}

/** Interval at which a node of a fabric with public addresses reads its links and routes. */
const lanCheckMs = 5000;

export class PublicAddresses {
  readonly #options: PublicAddressesOptions;
  readonly #listeners = new Listeners();
  #node: (NodeFacts & { readonly underlay: readonly Ip[] }) | undefined;
  #ranges: readonly Cidr[] = [];
  #owners: ReadonlyMap<Ip, string> = new Map();
  #reach = new NetworkReach();
  #offers: Offers;
  #entries: ReadonlyMap<string, PublicEntry> = new Map();
  #served: readonly Ip[] = [];
  /** Addresses that the kernel's balancing table has. */
  readonly #balanced = new Set<Ip>();
  /** Addresses that have been on a LAN in this run. A local route would answer ARP when their link returns. */
  readonly #onLan = new Set<Ip>();
  #share: { readonly routed: readonly Cidr[]; readonly announced: readonly Ip[] } = {
    routed: [],
    announced: [],
  };
  #inherited: readonly Address[] = [];
  /** Undefined while there is no public address. */
  #lans: LanFacts | undefined;
  #lanCheck: Timer | undefined;
  #announcer: LanAnnouncer | undefined;
  #isStarted = false;

  constructor(options: PublicAddressesOptions) {
    this.#options = options;
    this.#offers = readOffers(options.offersFile);
    options.registrations.onChange(() => this.#owners.size > 0 && this.#update());
    options.services.onChange(({ puts, deletes }) => {
      const isOfService = (key: string) => key.startsWith("service/");
      if (this.#owners.size > 0 && (puts.keys().some(isOfService) || deletes.some(isOfService)))
        this.#update();
    });
  }

  /** By owner. An entry is the same object until it changes. */
  get entries(): ReadonlyMap<string, PublicEntry> {
    return this.#entries;
  }

  get offers(): Offers {
    return this.#offers;
  }

  /** Calls the listener after each change of `entries`. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Continues the announcements of an earlier run, and starts new ones. */
  async start(): Promise<void> {
    const { kernel } = this.#options;
    this.#inherited = (await kernel.floatingAddresses?.()) ?? [];
    for (const { ip } of this.#inherited) this.#balanced.add(ip);
    for (const { to } of await kernel.routes({ table: announcedTable })) this.#balanced.add(cidrFirst(to));
    this.#isStarted = true;
    await this.#checkLans();
  }

  /** Leaves all announcements to the next run. */
  async close(): Promise<void> {
    this.#isStarted = false;
    this.#lanCheck?.cancel();
    await this.#announcer?.close();
  }

  /** Reads the offers again. Until the first call, those of the agent's previous run count. */
  offersChanged(): void {
    const offers = this.#options.offers();
    const copy = new Map(
      [...offers].map(([owner, offer]) => [owner, { ...offer, ports: [...new Set(offer.ports)] }]),
    );
    if (isDeepStrictEqual(copy, this.#offers)) return;
    this.#offers = copy;
    this.#update();
    this.#options.onAnnounced();
    try {
      writeOffers(this.#options.offersFile, copy);
    } catch (error) {
      this.#options.log.warn(
        { error },
        "save the public addresses that this node serves; a restart withdraws them",
      );
    }
  }

  /** Reports a change of the balancing table. */
  balanced({ isWhole, removed, services }: BalancerChange): void {
    const ofPublic = (all: BalancerChange["services"]) =>
      all.flatMap((each) => (each.outside ? each.addresses : []));
    if (isWhole) this.#balanced.clear();
    for (const ip of ofPublic(removed)) this.#balanced.delete(ip);
    for (const ip of ofPublic(services)) this.#balanced.add(ip);
    if (this.#owners.size > 0) this.#update();
  }

  desired(state: NodeDesired, node: NodeFacts): NodeDesired {
    const last = this.#node;
    this.#node = { ...node, underlay: state.self.underlay };
    if (last?.view !== node.view) this.#readRecords(node);
    if (last?.view !== node.view || last.isMember !== node.isMember || last.isDraining !== node.isDraining)
      this.#plan();
    if (this.#ranges.length === 0) return state;
    const { routed, announced } = this.#share;
    const prefixes = announced.map((ip) => ({
      cidr: hostCidr(ip),
      metric: servedMetric,
      isServed: true as const,
    }));
    return {
      ...state,
      publicRanges: this.#ranges,
      publicRoutes: routed,
      ...(prefixes.length > 0 && { announced: [...(state.announced ?? []), ...prefixes] }),
    };
  }

  /** Returns undefined if this node has no instance for a public address. */
  report(): Announced | undefined {
    const obstacle = (address: Ip, fault: Fault, isConflict = false) => ({
      address,
      reason: describeFault(fault),
      fix: fault.fix,
      isConflict,
    });
    const excluded = [...this.#entries.values()].flatMap((entry) => {
      const reason =
        entry.kind === "offer" &&
        entry.obstacle &&
        faultOfMessage({ message: entry.obstacle, fix: entry.fix });
      return reason ? entry.addresses.map((address) => obstacle(address, reason)) : [];
    });
    if (this.#served.length + excluded.length === 0) return undefined;
    const { bgp } = this.#options;
    const candidacies = this.#announcer?.candidacies() ?? [];
    const ofLans = candidacies.flatMap(({ address, link, rival, failure }) => {
      if (failure) return [obstacle(address, prefixed(`cannot use ${link}: `, failure))];
      const reason = {
        summary: `sees ${rival} use it on ${link}`,
        fix: "start the agent of that host if it is a node, or else free the address there",
      };
      return rival ? [obstacle(address, reason, true)] : [];
    });
    const isReached = (ip: Ip) => bgp.reachesRouter(familyOf(ip));
    const others = this.#served
      .filter((ip) => !candidacies.some(({ address }) => address === ip))
      .flatMap((address) => {
        const reason = this.#obstacleOf(address);
        return reason ? [obstacle(address, reason)] : [];
      });
    return {
      lan: candidacies.flatMap(({ address, isHeld, failure }) => (isHeld && !failure ? [address] : [])),
      standby: candidacies.flatMap(({ address, isHeld }) => (isHeld ? [] : [address])),
      bgp: this.#share.announced.filter(isReached),
      obstacles: [...ofLans, ...others, ...excluded].slice(0, reportLimits.reportItemsMax),
    };
  }

  #obstacleOf(address: Ip): Fault | undefined {
    const { bgp } = this.#options;
    if (!this.#balanced.has(address))
      return { summary: "cannot balance it", fix: "see `heddle status` there" };
    if (!bgp.hasRouter)
      return {
        summary: "is not on its LAN and has no BGP router",
        fix: "add one with `heddle bgp peer add`, or use a range of that LAN",
      };
    if (bgp.reachesRouter(familyOf(address))) return undefined;
    return {
      summary: `has no BGP session for IPv${familyOf(address)} with a router`,
      fix: "see `heddle bgp status` there",
    };
  }

  #readRecords({ view }: NodeFacts): void {
    const { ranges, owners } = readPublicRecords(this.#options.fabric.items);
    const ofNodes = new Set(
      owners.size === 0 ? [] : [...view.nodes.values()].flatMap(({ fabric }) => fabric?.underlay ?? []),
    );
    if (owners.size > 0) this.#reach = new NetworkReach(view.networks.values());
    const cidrs = ranges.flatMap(rangeCidrs);
    if (cidrs.join() !== this.#ranges.join()) this.#ranges = cidrs;
    this.#owners = new Map(
      [...owners].filter(([ip]) => !ofNodes.has(ip) && ranges.some((range) => rangeContains(range, ip))),
    );
    for (const ip of this.#onLan) if (!this.#owners.has(ip)) this.#onLan.delete(ip);
    if (this.#isStarted && !this.#lanCheck) detach("check the LANs of public addresses", this.#checkLans());
  }

  /** Never rejects. Runs while there are addresses to announce or to remove. */
  async #checkLans(): Promise<void> {
    const { kernel, clock, log } = this.#options;
    const isNeeded = this.#owners.size > 0 || this.#inherited.length > 0;
    if (!isNeeded) {
      this.#lanCheck?.cancel();
      this.#lanCheck = undefined;
      this.#lans = undefined;
      return;
    }
    this.#lanCheck ??= every(lanCheckMs, clock, () => this.#checkLans());
    try {
      const [lans, Announcer] = await Promise.all([readLans(kernel), loadLanAnnouncer()]);
      this.#lans = lans;
      this.#announcer ??= new Announcer({
        kernel,
        clock,
        inherited: this.#inherited,
        onChange: (address, link, isHeld) => {
          log.info(
            { address, link },
            `this node ${isHeld ? "now" : "no longer"} answers for a public address`,
          );
          this.#options.onAnnounced();
        },
      });
      this.#update();
    } catch (error) {
      log.warn({ error }, "read the links for public addresses; retrying");
    }
  }

  #update(): void {
    if (this.#plan()) this.#options.onDesired();
  }

  /** Returns true if the share of the desired state has changed. */
  #plan(): boolean {
    if (!this.#node) return false;
    const { registrations, services, bgp, onAnnounced } = this.#options;
    const { underlay, isMember, isDraining } = this.#node;
    const itemOf = (service: string) =>
      services.items.get(`service/${encodeURIComponent(service)}`) as BalancedServiceItem | undefined;
    const facts = { owners: this.#owners, offers: this.#offers, reach: this.#reach };
    this.#setEntries(planEntries({ ...facts, registrations, underlay, itemOf }));
    const entries = [...this.#entries.values()];
    this.#served = isMember && !isDraining ? entries.flatMap(servedAddresses) : [];
    const ready = this.#served.filter((ip) => this.#balanced.has(ip));
    const lans = this.#lans;
    const all = lans ? entries.flatMap(({ addresses }) => addresses) : [];
    for (const ip of all) if (lans && lanOf(lans, ip)) this.#onLan.add(ip);
    if (lans && this.#isStarted) {
      const candidacies = ready.flatMap((ip) =>
        [lanOf(lans, ip) ?? []].flat().map((lan) => [ip, lan] as const),
      );
      this.#announcer?.set(new Map(candidacies), lans.ownMacs);
      this.#inherited = [];
    }
    const share = {
      routed: all.filter((ip) => !this.#onLan.has(ip)).map(hostCidr),
      announced: bgp.hasRouter ? ready : [],
    };
    if (isDeepStrictEqual(share, this.#share)) return false;
    this.#share = share;
    onAnnounced();
    return true;
  }

  #setEntries(entries: ReadonlyMap<string, PublicEntry>): void {
    const before = this.#entries;
    if (isDeepStrictEqual(entries, before)) return;
    const kept = (owner: string, entry: PublicEntry) =>
      (isDeepStrictEqual(entry, before.get(owner)) && before.get(owner)) || entry;
    this.#entries = new Map([...entries].map(([owner, entry]) => [owner, kept(owner, entry)]));
    this.#listeners.notify();
  }
}
