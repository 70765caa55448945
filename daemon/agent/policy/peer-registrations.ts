/**
 * Publishes to which peer and port groups the endpoints of this node belong, as service records beside the agent's own
 * registrations. So servers keep them as long as the node exists, and lists of services omit them. They follow from the
 * policies and the endpoints, so the agent does not store them.
 */
import type { Ip } from "../../../base/addr/index.ts";
import type { PolicyEndpoint } from "../../../overlay/index.ts";
import type { GroupIndex } from "../../../policy/index.ts";
import { containerNameKind, peerGroupService, type ServiceRecord } from "../../../registry/index.ts";

export class PeerRegistrations {
  readonly #node: string;
  readonly #onChange: () => void;
  #records: ReadonlyMap<string, ServiceRecord> = new Map();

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
    const add = (group: string, ips: readonly Ip[], port = 0) => {
      for (const ip of ips) {
        const id = `policy-peers:${group}:${ip}${port === 0 ? "" : `/${port}`}`;
        records.set(id, this.#records.get(id) ?? this.#record(id, group, ip, port));
      }
    };
    for (const endpoint of endpoints) {
      for (const group of index.groupsOf(endpoint)) add(group, endpoint.ips);
      for (const { group, port } of index.portsOf(endpoint)) add(group, endpoint.ips, port);
    }
    const isSame = records.size === this.#records.size && records.keys().every((id) => this.#records.has(id));
    if (isSame) return;
    this.#records = records;
    this.#onChange();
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
