/**
 * The members of peer groups on other nodes. A node receives only the groups that policies of its own endpoints name. An
 * address counts only if an agent registered it and its node holds it by the address plan, so that neither a stale record nor a node that lies can
 * open an endpoint to other addresses. Its network must be one that the group selects, so a changed label of a network
 * takes effect even while the member's node is disconnected.
 */
import { cidrContains, type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import type { ServiceViewItem } from "../../../control/index.ts";
import type { FabricView } from "../../../daemon/agent/index.ts";
import { isGroupNetwork, type PeerGroup, selectsNodes } from "../../../policy/index.ts";
import { isInternal } from "../../../registry/index.ts";
import type { PortMember } from "../kernel/filter-input.ts";
import { GroupView, type GroupViewOptions } from "./group-view.ts";
import type { LackingNodes } from "./policy-component.ts";

export interface PeerMembersOptions extends GroupViewOptions {
  readonly node: string;
  readonly view: () => FabricView;
  readonly group: (id: string) => PeerGroup | undefined;
}

interface Members {
  readonly view: FabricView;
  readonly ips: readonly Ip[];
  readonly ports: readonly PortMember[];
}

interface Checked {
  readonly view: FabricView;
  readonly member: PortMember | undefined;
}

export class PeerMembers {
  readonly #options: PeerMembersOptions;
  readonly #views = new Map<string, GroupView>();
  /** Results of `#read`, until the group or the fabric changes. */
  readonly #known = new Map<string, Members>();
  /** By item of a view, so that one new member of a large group costs one check. */
  readonly #checked = new WeakMap<ServiceViewItem, Checked>();
  /** Endpoints keep a former policy while its successor is loaded. */
  readonly #selectors = new Map<string, PeerGroup>();
  #used = new Set<string>();
  #prepared: ReadonlySet<string> = new Set();

  constructor(options: PeerMembersOptions) {
    this.#options = options;
  }

  /** Subscribes to a group when it is asked for the first time. @throws CONTROL_LIMIT */
  of(group: string): readonly Ip[] {
    const { view, group: groupOf } = this.#options;
    const selector = groupOf(group) ?? this.#selectors.get(group);
    if (selector) this.#selectors.set(group, selector);
    return this.#read(group, (node, ip) => selector !== undefined && mayList(view(), node, selector, ip)).ips;
  }

  /** Like `of`, for a port group. */
  portsOf(group: string): readonly PortMember[] {
    return this.#read(group, (node, ip) => networkAt(this.#options.view(), node, ip) !== undefined).ports;
  }

  /** Begins a new round: groups that the last one did not ask for are dropped, unless they are prepared. */
  next(): void {
    for (const group of this.#views.keys()) this.#dropUnwanted(group);
    this.#used = new Set();
  }

  /** Keeps these groups open for rules that are not in force yet, instead of those of the previous call. */
  prepare(groups: ReadonlySet<string>): void {
    // The next round may be the first to ask for them.
    for (const group of this.#prepared) this.#used.add(group);
    // A group that comes back must be waited for again: nodes stop reporting it when its last policy has gone.
    for (const group of groups) this.#dropUnwanted(group);
    this.#prepared = groups;
    for (const group of groups)
      try {
        this.#open(group);
      } catch {
        // The node has too many views. The packet filter reports the policies that lack theirs.
      }
  }

  /** Whether all members of these prepared groups are known. A group that has been waited for once does not delay further changes. */
  isKnown(groups: ReadonlySet<string>): boolean {
    return groups.values().every((group) => {
      const view = this.#views.get(group);
      return !view || view.isComplete || view.isOverdue;
    });
  }

  /** Whether these prepared groups await no node. */
  isReported(groups: ReadonlySet<string>): boolean {
    return groups.values().every((group) => this.#views.get(group)?.isReported !== false);
  }

  /** Whether the members of a group that the rules need are still on their way. */
  get isLearning(): boolean {
    return this.#wanted().some((view) => !view.isConfirmed || !(view.isReported || view.isOverdue));
  }

  /** Returns the nodes whose containers are missing in a group that the rules need. */
  lacking(): LackingNodes {
    const views = this.#wanted();
    const nodes = (of: readonly GroupView[], kind: "awaited" | "stopped") =>
      [...new Set(of.flatMap(({ progress }) => progress?.[kind] ?? []))].sort();
    const incomplete = views.filter(({ isComplete }) => !isComplete);
    return {
      awaited: nodes(incomplete, "awaited"),
      overdue: nodes(
        incomplete.filter(({ isOverdue }) => isOverdue),
        "awaited",
      ),
      stopped: nodes(views, "stopped"),
    };
  }

  close(): void {
    for (const view of this.#views.values()) view.close(true);
    this.#views.clear();
  }

  #wanted(): readonly GroupView[] {
    return [...this.#views].flatMap(([group, view]) => (this.#isWanted(group) ? [view] : []));
  }

  #dropUnwanted(group: string): void {
    if (this.#isWanted(group)) return;
    this.#views.get(group)?.close(false);
    this.#views.delete(group);
    this.#known.delete(group);
    this.#selectors.delete(group);
  }

  #isWanted(group: string): boolean {
    return this.#used.has(group) || this.#prepared.has(group);
  }

  #read(group: string, isAllowed: (node: string, ip: Ip) => boolean): Members {
    this.#used.add(group);
    const view = this.#options.view();
    const known = this.#known.get(group);
    if (known?.view === view) return known;
    const ports: PortMember[] = [];
    for (const item of this.#open(group).items) {
      let checked = this.#checked.get(item);
      if (checked?.view !== view) {
        checked = { view, member: this.#memberOf(item, isAllowed) };
        this.#checked.set(item, checked);
      }
      if (checked.member) ports.push(checked.member);
    }
    const members = { view, ports, ips: ports.map(({ ip }) => ip) };
    this.#known.set(group, members);
    return members;
  }

  #memberOf(
    { node, service }: ServiceViewItem,
    isAllowed: (node: string, ip: Ip) => boolean,
  ): PortMember | undefined {
    if (node.name === this.#options.node || !isInternal(service) || !isIp(service.address)) return undefined;
    const ip = parseIp(service.address);
    // One port out of range would make nft refuse the whole table.
    return isAllowed(node.name, ip) ? { ip, port: service.port & 0xffff } : undefined;
  }

  #open(group: string): GroupView {
    const known = this.#views.get(group);
    if (known) return known;
    const view = new GroupView(group, {
      ...this.#options,
      onChange: () => {
        this.#known.delete(group);
        this.#options.onChange();
      },
    });
    this.#views.set(group, view);
    return view;
  }
}

function networkAt({ prefixes }: FabricView, node: string, ip: Ip): string | undefined {
  return prefixes.get(node)?.find(({ cidr }) => cidrContains(cidr, ip))?.network;
}

function mayList(view: FabricView, node: string, group: PeerGroup, ip: Ip): boolean {
  const { networks, nodes } = view;
  const name = networkAt(view, node, ip);
  if (selectsNodes(group.peer))
    return name !== undefined || (nodes.get(node)?.fabric?.underlay.includes(ip) ?? false);
  return name !== undefined && isGroupNetwork(group, networks.get(name) ?? { name });
}
