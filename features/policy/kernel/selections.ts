/**
 * Numbers the selections of a node's rules, and lists their members. A selection with unchanged members keeps its set,
 * so that the comparison of two tables skips it.
 */
import { GroupIndex, portGroupId } from "../../../policy/index.ts";
import type { FilterInput, PolicyEndpoint, PortMember } from "./filter-input.ts";
import type { FilterTable } from "./filter-table.ts";
import type { Selected, Selection } from "./policy-chain.ts";

interface KnownMembers {
  readonly own: readonly string[];
  readonly remote: readonly (readonly (string | PortMember)[])[];
  readonly all: ReadonlySet<string>;
}

export class Selections {
  /** By what they select. A number never gets another meaning, so compiled policies stay valid. */
  readonly #byContent = new Map<string, Selection>();
  readonly #taken: ReadonlySet<number>;
  #lastNumber = 0;
  #own: (FilterInput & { readonly peers: ReturnType<typeof peersByGroup> }) | undefined;
  readonly #known = new WeakMap<Selection, KnownMembers>();

  /** `taken`: numbers that no selection may get. */
  constructor(taken: ReadonlySet<number>) {
    this.#taken = taken;
  }

  of(selected: Selected): Selection {
    const key = selected.kind === "peers" ? selected.groups.join() : JSON.stringify(selected);
    const selection = this.#byContent.get(key) ?? { ...selected, number: this.#nextNumber() };
    this.#byContent.set(key, selection);
    return selection;
  }

  /** Returns the members of the used selections, and forgets the others. */
  members(used: ReadonlySet<Selection>, input: FilterInput): Pick<FilterTable, "peers" | "ports"> {
    for (const [key, selection] of this.#byContent) if (!used.has(selection)) this.#byContent.delete(key);
    if (this.#own?.endpoints !== input.endpoints || this.#own.policies !== input.policies)
      this.#own = { ...input, peers: peersByGroup(input) };
    const ownPeers = this.#own.peers;
    const ownPorts = portsByName(used.values().some(({ kind }) => kind === "ports") ? input.endpoints : []);
    const { remotePorts = () => [] } = input;
    const peers = new Map<number, ReadonlySet<string>>();
    const ports = new Map<number, ReadonlySet<string>>();
    for (const selection of used) {
      if (selection.kind === "names") continue;
      if (selection.kind === "peers") {
        const own = selection.groups.flatMap((id) => ownPeers.get(id) ?? []);
        peers.set(selection.number, this.#union(selection, own, selection.groups.map(input.remoteMembers)));
        continue;
      }
      const own = selection.ports.flatMap(({ protocol, name }) => ownPorts.get(`${protocol}/${name}`) ?? []);
      const remote =
        selection.direction === "egress" ? selection.ports.map(portGroupId).map(remotePorts) : [];
      ports.set(selection.number, this.#union(selection, own, remote));
    }
    return { peers, ports };
  }

  #nextNumber(): number {
    do this.#lastNumber++;
    while (this.#taken.has(this.#lastNumber));
    return this.#lastNumber;
  }

  #union(
    selection: Selection,
    own: KnownMembers["own"],
    remote: KnownMembers["remote"],
  ): ReadonlySet<string> {
    const known = this.#known.get(selection);
    if (known && isSame(known.own, own) && isSame(known.remote, remote)) return known.all;
    const all = new Set(own);
    for (const members of remote)
      for (const member of members) all.add(typeof member === "string" ? member : portElement(member));
    this.#known.set(selection, { own, remote, all });
    return all;
  }
}

function peersByGroup({ policies, endpoints }: FilterInput): ReadonlyMap<string, readonly string[]> {
  const index = GroupIndex.of(policies);
  const members = new Map<string, string[]>();
  for (const endpoint of endpoints)
    for (const id of index.groupsOf(endpoint)) append(members, id, endpoint.ips);
  return members;
}

/** By `PROTOCOL/NAME`. */
function portsByName(endpoints: readonly PolicyEndpoint[]): ReadonlyMap<string, readonly string[]> {
  const members = new Map<string, string[]>();
  for (const { pod, ips } of endpoints)
    for (const { name, protocol, port } of typeof pod === "object" ? pod.namedPorts : [])
      append(
        members,
        `${protocol}/${name}`,
        ips.map((ip) => portElement({ ip, port })),
      );
  return members;
}

function portElement({ ip, port }: PortMember): string {
  return `${ip} . ${port}`;
}

function append(lists: Map<string, string[]>, key: string, items: readonly string[]): void {
  const list = lists.get(key);
  if (list) list.push(...items);
  else lists.set(key, [...items]);
}

function isSame(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a.length === b.length && a.every((each, i) => each === b[i]);
}
