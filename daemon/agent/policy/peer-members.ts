/**
 * The members of peer groups on other nodes. A node receives only the groups that policies of its own endpoints name. An
 * address counts only if an agent registered it and its node holds it by the address plan, so that neither a stale record nor a node that lies can
 * open an endpoint to other addresses. Its network must be one that the group selects, so a changed label of a network
 * takes effect even while the member's node is disconnected.
 */
import { cidrContains, type Ip, isIp, parseIp } from "../../../base/addr/index.ts";
import type { ControlClient, ServiceViewItem, ViewHandle } from "../../../control/index.ts";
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

export class PeerMembers {
  readonly #options: PeerMembersOptions;
  readonly #views = new Map<string, ViewHandle>();
  /** Results of `of`, until the group or the address plan changes. */
  readonly #known = new Map<string, { readonly prefixes: unknown; readonly ips: readonly Ip[] }>();
  #used = new Set<string>();

  constructor(options: PeerMembersOptions) {
    this.#options = options;
  }

  /** Subscribes to a group when it is asked for the first time. @throws CONTROL_LIMIT */
  of(group: string): readonly Ip[] {
    this.#used.add(group);
    const { node: self, view } = this.#options;
    const { prefixes } = view();
    const known = this.#known.get(group);
    if (known?.prefixes === prefixes) return known.ips;
    const selector = this.#options.group(group);
    const ips = [...this.#open(group).items.values()].flatMap((item) => {
      const { node, service } = item as ServiceViewItem;
      if (node.name === self || !isInternal(service) || !isIp(service.address)) return [];
      const ip = parseIp(service.address);
      return selector && mayList(view(), node.name, selector, ip) ? [ip] : [];
    });
    this.#known.set(group, { prefixes, ips });
    return ips;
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

function mayList({ prefixes, networks, nodes }: FabricView, node: string, group: PeerGroup, ip: Ip): boolean {
  const name = prefixes.get(node)?.find(({ cidr }) => cidrContains(cidr, ip))?.network;
  if (selectsNodes(group.peer))
    return name !== undefined || (nodes.get(node)?.fabric?.underlay.includes(ip) ?? false);
  return name !== undefined && isGroupNetwork(group, networks.get(name) ?? { name });
}
