/** Owns the link of the container probes, chooses the containers whose addresses they use, and looks for a diverting rule. */
import { type Cidr, cidrContains, cidrPrefix, familyOf } from "../../../base/addr/index.ts";
import { isFabricError } from "../../../base/errors/index.ts";
import {
  applyAll,
  type Kernel,
  type KernelOperation,
  localTable,
  mainTable,
  type ProbeLink,
  type SynSocket,
  scopeHost,
} from "../../../kernel/index.ts";
import type { NodeDesired } from "../../../overlay/index.ts";
import {
  containerProbeMarks,
  entryOperation,
  gateway4,
  loose,
  putSetting,
  routeProtocol,
} from "../../../overlay/index.ts";
import { ContainerProbes, type LostProbe, type ProbedContainer } from "./container-probes.ts";
import { monitorLimits } from "./limits.ts";
import type { MonitoredPath } from "./monitored-paths.ts";

interface DivertingRule {
  readonly priority: number;
  readonly table: number;
  readonly route: Cidr;
}

export interface ContainerWatchOptions {
  readonly node: string;
  readonly kernel: Pick<Kernel, "openProbeLink" | "apply" | "link" | "addresses" | "rules" | "routes">;
  readonly socket: Pick<SynSocket, "send">;
}

export interface ContainerFindings {
  readonly lost: readonly LostProbe[];
  /** A VPN has a rule per family. `ofIpv6` is present if both divert, so that one fix covers them. */
  readonly divertedBy?: DivertingRule & { readonly ofIpv6?: DivertingRule };
  /** Why no probes can be sent. */
  readonly obstacle?: string;
}

type State = Pick<NodeDesired, "self" | "networks" | "endpoints">;

const { link: name, logGroup } = containerProbeMarks;
/** A kernel without IPv6 refuses some of them. udev may reset them on a new link. */
const settings: readonly KernelOperation[] = [
  { op: "sysctl.put", path: ["ipv6", "conf", name, "addr_gen_mode"], value: "1" },
  putSetting(name, "ipv6/accept_ra", 0),
  putSetting(name, "ipv6/disable_ipv6", 0),
  putSetting(name, "ipv4/forwarding", 1),
  putSetting(name, "ipv4/rp_filter", loose),
];

export class ContainerWatch {
  readonly #options: ContainerWatchOptions;
  #opened: { readonly link: ProbeLink; readonly probes: ContainerProbes } | undefined;
  #chosen: { readonly state: State; readonly containers: readonly ProbedContainer[] } | undefined;
  /** The rules that were found last during the present loss, and the number of intervals since then. */
  #diverting = { rules: [] as readonly DivertingRule[], intervals: 0 };

  constructor(options: ContainerWatchOptions) {
    this.#options = options;
  }

  /** Call it when the node's table was replaced. */
  forgive(): void {
    this.#opened?.probes.forgive();
  }

  /** Deletes the link. The next interval creates it again. */
  close(): void {
    this.#opened?.link.close();
    this.#opened = undefined;
  }

  async tick(state: State, paths: Iterable<MonitoredPath>, isIdle: boolean): Promise<ContainerFindings> {
    try {
      const isSuspect = this.#opened?.probes.isSuspect;
      if (this.#opened?.probes.hasNewMiss || (isSuspect && (await this.#isDamaged())))
        await this.#configure();
      if (isSuspect || this.#chosen?.state !== state)
        this.#chosen = { state, containers: await this.#choose(state) };
      const { containers } = this.#chosen;
      if (containers.length === 0) this.close();
      const probes = containers.length === 0 ? undefined : (this.#opened?.probes ?? (await this.#open()));
      if (!probes) return { lost: [] };
      if (!probes.tick(containers, paths, state.self.blocks ?? [], isIdle)) this.close();
      const { lost } = probes;
      const [first, ofIpv6] = await this.#explain(lost);
      return { lost, ...(first && { divertedBy: { ...first, ...(ofIpv6 && { ofIpv6 }) } }) };
    } catch (error) {
      if (!isFabricError(error)) throw error;
      this.close();
      return { lost: [], obstacle: error.message };
    }
  }

  /**
   * Returns the diverting rules, IPv4 first. A rule that has gone still explains the probes that were sent before, so it is
   * named until as many later probes have missed as a new loss needs.
   */
  async #explain(lost: readonly LostProbe[]): Promise<readonly DivertingRule[]> {
    const found: DivertingRule[] = [];
    for (const family of [4, 6]) {
      const ofFamily = lost.filter(({ source }) => familyOf(source) === family);
      const astray =
        ofFamily.find(({ cause }) => cause === "diverted") ?? ofFamily.find(({ kind }) => kind === "local");
      const rule = astray && (await divertingRule(this.#options.kernel, astray));
      if (rule) found.push(rule);
    }
    const isLeftOver =
      found.length === 0 && lost.length > 0 && this.#diverting.intervals++ < monitorLimits.containerMissesMax;
    if (!isLeftOver) this.#diverting = { rules: found, intervals: 0 };
    return this.#diverting.rules;
  }

  async #open(): Promise<ContainerProbes | undefined> {
    const { kernel } = this.#options;
    const link = await kernel.openProbeLink?.(name, logGroup);
    if (!link) return undefined;
    const probes = new ContainerProbes({ ...this.#options, link });
    this.#opened = { link, probes };
    await this.#configure();
    return probes;
  }

  /** A network manager may remove the address, or take the link down. */
  async #isDamaged(): Promise<boolean> {
    const { kernel } = this.#options;
    const link = await kernel.link(name);
    return !link?.up || !(await kernel.addresses(link.index)).some(({ ip }) => ip === gateway4);
  }

  async #configure(): Promise<void> {
    const { kernel } = this.#options;
    await kernel.apply(settings);
    await applyAll(kernel, [
      // On a link without an address, even a loose reverse-path filter drops every packet.
      entryOperation("put", { kind: "address", link: name, ip: gateway4, prefix: 32, scope: scopeHost }),
      { op: "link.change", link: name, change: { up: true } },
    ]);
  }

  /** Returns one container per network and family. A container may have vanished with its link and its route. */
  async #choose({ networks, endpoints }: State): Promise<ProbedContainer[]> {
    const all = endpoints.flatMap(({ hostIfname, addresses }) =>
      addresses.flatMap((ip) => {
        const network = networks.find(({ pools }) => pools.some((pool) => cidrContains(pool, ip)))?.name;
        return network === undefined ? [] : [{ network, ip, hostIfname }];
      }),
    );
    const groups = Map.groupBy(all, ({ network, ip }) => `${network} ${familyOf(ip)}`);
    const chosen: ProbedContainer[] = [];
    for (const group of groups.values().take(monitorLimits.containerProbesMax))
      for (const container of group.slice(0, monitorLimits.containerCandidatesMax)) {
        if (!(await this.#options.kernel.link(container.hostIfname))?.up) continue;
        chosen.push(container);
        break;
      }
    return chosen;
  }
}

/**
 * Finds the routing rule by which another program, typically a VPN, takes a packet away from the main table.
 * Follows the rules as Linux does. It knows only their selectors by address and mark, so it names a rule only if the
 * rule's route explains what happened to the probe. @throws KERNEL_REFUSED
 */
async function divertingRule(
  kernel: Pick<Kernel, "rules" | "routes">,
  { source, destination, cause }: LostProbe,
): Promise<DivertingRule | undefined> {
  const family = familyOf(destination);
  const rules = (await kernel.rules(family)).toSorted((a, b) => a.priority - b.priority);
  for (const { priority, table, from, to, fwmark, protocol, suppressPrefix = -1 } of rules) {
    const isSelected = (!from || cidrContains(from, source)) && (!to || cidrContains(to, destination));
    if (table === localTable || fwmark || !isSelected) continue;
    const [route] = (await kernel.routes({ table, family }))
      .filter((each) => cidrContains(each.to, destination))
      .sort((a, b) => cidrPrefix(b.to) - cidrPrefix(a.to));
    if (route === undefined || cidrPrefix(route.to) <= suppressPrefix) continue;
    const explains = cause === (route.type === "unicast" ? "diverted" : "dropped");
    return explains && table !== mainTable && protocol !== routeProtocol
      ? { priority, table, route: route.to }
      : undefined;
  }
  return undefined;
}
