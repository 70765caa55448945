/**
 * Numbers the selections of a node's rules, and lists their members. A selection with unchanged members keeps its set,
 * so that the comparison of two tables skips it.
 */
import { hash } from "node:crypto";
import {
  GroupIndex,
  isGroupNetwork,
  type LabelledNetwork,
  type PeerGroup,
  portGroupId,
} from "../../../policy/index.ts";
import type { FilterInput, PolicyEndpoint, PortMember } from "./filter-input.ts";
import type { Selected, Selection } from "./filter-table.ts";

interface KnownMembers {
  readonly own: readonly string[];
  readonly remote: readonly (string | PortMember)[];
  readonly all: ReadonlySet<string>;
}

interface OwnMembers extends Pick<FilterInput, "policies" | "endpoints"> {
  /** By group. */
  readonly peers: ReadonlyMap<string, readonly string[]>;
  /** By `PROTOCOL/NAME`. */
  readonly ports: ReadonlyMap<string, readonly string[]>;
}

const none: readonly string[] = [];

/** Returns the names of the networks that a group selects by their labels. */
export function chosenNetworks(group: PeerGroup, networks: readonly LabelledNetwork[]): string {
  if (group.peer.kind === "pods" || !group.peer.networks) return "";
  return networks.flatMap((network) => (isGroupNetwork(group, network) ? network.name : [])).join();
}

export class Selections {
  /** By id. A number never gets another meaning, so compiled policies stay valid. */
  readonly #byId = new Map<string, Selection>();
  #taken: ReadonlySet<number> = new Set();
  #lastNumber = 0;
  readonly #known = new WeakMap<Selection, KnownMembers>();
  #own: OwnMembers | undefined;

  of(selected: Selected): Selection {
    const id = hash("sha256", JSON.stringify(selected), "base64");
    return this.#byId.getOrInsertComputed(id, () => ({ ...selected, id, number: this.#nextNumber() }));
  }

  /** Gives all later selections new numbers, and none of these. */
  renumber(taken: ReadonlySet<number>): void {
    this.#taken = taken;
    this.#byId.clear();
  }

  keepOnly(used: ReadonlySet<Selection>): void {
    for (const [id, selection] of this.#byId) if (!used.has(selection)) this.#byId.delete(id);
  }

  /** @throws what the input throws */
  members(selection: Selection, input: FilterInput): ReadonlySet<string> {
    const known = this.#known.get(selection);
    // The new labels of networks belong to the new policies, which an endpoint with this selection does not have yet.
    if (
      known &&
      selection.kind === "peers" &&
      selection.networks !== chosenNetworks(selection.group, input.networks)
    )
      return known.all;
    const [own, remote] = this.#sources(selection, input);
    if (known && isSame(known.own, own) && isSame(known.remote, remote)) return known.all;
    const all = new Set(own);
    for (const member of remote) all.add(typeof member === "string" ? member : portElement(member));
    this.#known.set(selection, { own, remote, all });
    return all;
  }

  #sources(selection: Selection, input: FilterInput): readonly [KnownMembers["own"], KnownMembers["remote"]] {
    if (selection.kind === "names") return [none, none];
    if ("values" in selection) return [selection.values, none];
    if (this.#own?.endpoints !== input.endpoints || this.#own.policies !== input.policies)
      this.#own = { ...input, peers: peersByGroup(input), ports: portsByName(input.endpoints) };
    if (selection.kind === "peers")
      return [this.#own.peers.get(selection.group.id) ?? none, input.remoteMembers(selection.group.id)];
    const { port, direction } = selection;
    const remote = direction === "egress" ? input.remotePorts?.(portGroupId(port)) : undefined;
    return [this.#own.ports.get(`${port.protocol}/${port.name}`) ?? none, remote ?? none];
  }

  #nextNumber(): number {
    do this.#lastNumber++;
    while (this.#taken.has(this.#lastNumber));
    return this.#lastNumber;
  }
}

function peersByGroup({ policies, endpoints }: FilterInput): OwnMembers["peers"] {
  const index = GroupIndex.of(policies);
  const members = new Map<string, string[]>();
  for (const endpoint of endpoints)
    for (const id of index.groupsOf(endpoint)) members.getOrInsert(id, []).push(...endpoint.ips);
  return members;
}

function portsByName(endpoints: readonly PolicyEndpoint[]): OwnMembers["ports"] {
  const members = new Map<string, string[]>();
  for (const { pod, ips } of endpoints)
    for (const { name, protocol, port } of typeof pod === "object" ? pod.namedPorts : [])
      members.getOrInsert(`${protocol}/${name}`, []).push(...ips.map((ip) => portElement({ ip, port })));
  return members;
}

function portElement({ ip, port }: PortMember): string {
  return `${ip} . ${port}`;
}

function isSame(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a === b || (a.length === b.length && a.every((each, i) => each === b[i]));
}
