/**
 * The members of peer groups on other nodes. A node receives only the groups that policies of its own endpoints name. An
 * address counts only if an agent registered it and its node holds it by the address plan, so that neither a stale record nor a node that lies can
 * open an endpoint to other addresses. Its network must be one that the group selects, so a changed label of a network
 * takes effect even while the member's node is disconnected.
 */
import { cidrContains, type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import type { ControlClient, ServiceViewItem, ViewHandle } from "../../../control/index.ts";
import type { PortMember } from "../../../overlay/index.ts";
import { isGroupNetwork, type PeerGroup, selectsNodes } from "../../../policy/index.ts";
import { isInternal, peerGroupService } from "../../../registry/index.ts";
import type { FabricView } from "../dataplane/fabric-view.ts";

export interface PeerMembersOptions {
  readonly node: string;
  readonly client: Pick<ControlClient, "subscribe">;
  readonly view: () => FabricView;
  readonly group: (id: string) => PeerGroup | undefined;
  readonly onChange: () => void;
}

interface Members {
  readonly prefixes: FabricView["prefixes"];
  readonly ips: readonly Ip[];
  readonly ports: readonly PortMember[];
}

interface Checked {
  readonly prefixes: FabricView["prefixes"];
  readonly member: PortMember | undefined;
}

export class PeerMembers {
  readonly #options: PeerMembersOptions;
  readonly #views = new Map<string, ViewHandle>();
  /** Results of `#read`, until the group or the address plan changes. */
  readonly #known = new Map<string, Members>();
  /** By item of a view, so that one new member of a large group costs one check. */
  readonly #checked = new WeakMap<ServiceViewItem, Checked>();
  #used = new Set<string>();

  constructor(options: PeerMembersOptions) {
    this.#options = options;
  }

  /** Subscribes to a group when it is asked for the first time. @throws CONTROL_LIMIT */
  of(group: string): readonly Ip[] {
    const { view, group: groupOf } = this.#options;
    const selector = groupOf(group);
    return this.#read(group, (node, ip) => selector !== undefined && mayList(view(), node, selector, ip)).ips;
  }

  /** Like `of`, for a port group. */
  portsOf(group: string): readonly PortMember[] {
    return this.#read(group, (node, ip) => networkAt(this.#options.view(), node, ip) !== undefined).ports;
  }

  /** Begins a new round: groups that the last one did not ask for are dropped. */
  next(): void {
    for (const [group, handle] of this.#views) {
      if (this.#used.has(group)) continue;
      this.#views.delete(group);
      this.#known.delete(group);
      handle.forget();
    }
    this.#used = new Set();
  }

  /** Resolves when each open group has content: from the server if there is one, else from the cache of an earlier run. */
  async ready(connected: boolean, signal: AbortSignal): Promise<void> {
    const views = [...this.#views.values()];
    await Promise.all(views.map((view) => (connected ? view.whenConfirmed(signal) : view.whenReady(signal))));
  }

  close(): void {
    for (const handle of this.#views.values()) handle.close();
    this.#views.clear();
  }

  #read(group: string, isAllowed: (node: string, ip: Ip) => boolean): Members {
    this.#used.add(group);
    const { prefixes } = this.#options.view();
    const known = this.#known.get(group);
    if (known?.prefixes === prefixes) return known;
    const ports: PortMember[] = [];
    for (const item of this.#open(group).items.values() as Iterable<ServiceViewItem>) {
      let checked = this.#checked.get(item);
      if (checked?.prefixes !== prefixes) {
        checked = { prefixes, member: this.#memberOf(item, isAllowed) };
        this.#checked.set(item, checked);
      }
      if (checked.member) ports.push(checked.member);
    }
    const members = { prefixes, ports, ips: ports.map(({ ip }) => ip) };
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

  #open(group: string): ViewHandle {
    const known = this.#views.get(group);
    if (known) return known;
    const { client, onChange } = this.#options;
    const handle = client.subscribe(`service/${peerGroupService(group)}`);
    handle.onChange(() => {
      this.#known.delete(group);
      onChange();
    });
    this.#views.set(group, handle);
    return handle;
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
