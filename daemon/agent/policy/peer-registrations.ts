/**
 * Publishes to which peer and port groups the endpoints of this node belong, as service records beside the agent's own
 * registrations. So servers keep them as long as the node exists, and lists of services omit them. They follow from the
 * policies and the endpoints, so the agent does not store them.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { PolicyEndpoint } from "../../../overlay/index.ts";
import type { GroupIndex, Pod } from "../../../policy/index.ts";
import { containerNameKind, peerGroupService, type ServiceRecord } from "../../../registry/index.ts";

/** An index returns the same list of groups for an unchanged pod, and no other index returns that list. */
interface KnownRecords {
  readonly groups: readonly string[];
  readonly ips: readonly Ip[];
  readonly records: readonly ServiceRecord[];
}

export class PeerRegistrations {
  readonly #node: string;
  readonly #onChange: () => void;
  #records: ReadonlyMap<string, ServiceRecord> = new Map();
  readonly #ofPods = new WeakMap<Pod, KnownRecords>();

  constructor(node: string, onChange: () => void) {
    this.#node = node;
    this.#onChange = onChange;
  }

  records(): Iterable<ServiceRecord> {
    return this.#records.values();
  }

  /** Records that stay keep their identity, by which the control client knows them. */
  set(index: GroupIndex, endpoints: readonly PolicyEndpoint[]): void {
    const records = new Map<string, ServiceRecord>();
    for (const endpoint of endpoints)
      for (const record of this.#recordsOf(index, endpoint)) records.set(record.id, record);
    const isSame = records.size === this.#records.size && records.keys().every((id) => this.#records.has(id));
    if (isSame) return;
    this.#records = records;
    this.#onChange();
  }

  #recordsOf(index: GroupIndex, endpoint: PolicyEndpoint): readonly ServiceRecord[] {
    const { pod, ips } = endpoint;
    const groups = index.groupsOf(endpoint);
    const known = typeof pod === "object" ? this.#ofPods.get(pod) : undefined;
    if (known?.groups === groups && known.ips.join() === ips.join()) return known.records;
    const memberships = [...groups.map((group) => ({ group, port: 0 })), ...index.portsOf(endpoint)];
    const records = memberships.flatMap(({ group, port }) =>
      ips.map((ip) => {
        const id = `policy-peers:${group}:${ip}${port === 0 ? "" : `/${port}`}`;
        return this.#records.get(id) ?? this.#record(id, group, ip, port);
      }),
    );
    if (typeof pod === "object") this.#ofPods.set(pod, { groups, ips, records });
    return records;
  }

  #record(id: string, group: string, address: Ip, port: number): ServiceRecord {
    return {
      node: this.#node,
      id,
      name: peerGroupService(group),
      kind: containerNameKind,
      tags: [],
      address,
      port,
      meta: {},
      weights: { passing: 1, warning: 1 },
      enableTagOverride: false,
      taggedAddresses: {},
    };
  }
}
