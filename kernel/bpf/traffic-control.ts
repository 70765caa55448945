/** The contract for BPF programs on links, and for what else their packets meet. All methods throw KERNEL_REFUSED. */

export type LinkHook = "ingress" | "egress";

export interface Program {
  readonly name: string;
  readonly fd: number;
  readonly id: number;
}

export interface BpfMap {
  /** Sets the first value of an array. */
  write(bytes: Buffer): void;
  /** Returns the 64-bit counters in the first value of a per-CPU array, each summed over all CPUs. */
  sum(): readonly number[];
  /** Lists the entries of a hash, a page at a time. No key may consist of zeros. Entries that change meanwhile may be missing. */
  entries(): Iterable<readonly { readonly key: Buffer; readonly value: Buffer }[]>;
  read(key: Buffer): Buffer | undefined;
  delete(key: Buffer): void;
}

export interface LoadedObject {
  /** Returns a program by the name of its function, which starts with `heddle_`. */
  program(name: string): Program;
  map(name: string): BpfMap;
  /** Attached programs keep running. */
  close(): void;
}

/** Maps whose contents outlive a process. */
export interface Inheritance {
  /** The new programs share each of these with Heddle's attached programs, if those have one of that name and shape. */
  readonly maps: readonly string[];
  /** The links on whose ingress to look for such programs. */
  readonly linkIndexes: readonly number[];
}

export interface Qdisc {
  readonly linkIndex: number;
  /** As tc(8) names it, such as `noqueue`, `tbf`, `ingress` or `clsact`. */
  readonly kind: string;
  readonly handle: number;
}

/** The properties of a link that change the way of its packets. */
export interface LinkWiring {
  /** The link below this one, if that is in the same namespace. */
  readonly lowerIndex?: number;
  readonly hasXdp: boolean;
  /** A bridge whose own options pass its frames through the IP hooks of netfilter. */
  readonly callsNetfilter: boolean;
}

export interface TrafficControl {
  /** Loads an object file of clang; elf.ts says what it may contain. */
  load(file: Buffer, inheritance?: Inheritance): LoadedObject;
  /** Returns the name of Heddle's program on this hook, also of one that an earlier process attached. */
  attached(linkIndex: number, hook: LinkHook): string | undefined;
  /** Returns the ids of all tcx programs on this hook, from the network stack outwards. */
  programIds(linkIndex: number, hook: LinkHook): readonly number[];
  /**
   * Attaches a program, replaces Heddle's current one, or detaches it. Its place is next to the network stack, so the
   * programs of others see all packets. A replacement in that place takes one step.
   */
  attach(linkIndex: number, hook: LinkHook, program: Program | undefined): void;
  qdiscs(): readonly Qdisc[];
  /** Returns the kinds of the tc filters of a qdisc and its classes, such as `u32`. */
  classifiers(qdisc: Qdisc): readonly string[];
  /** Returns the names of the machine's BPF programs for hooks of netfilter and for routes, in any namespace. */
  stackPrograms(): readonly string[];
  /** Returns a text that changes with the number or the size of the rules of iptables-legacy; empty without its tables. */
  outlineLegacyTables(): string;
  /** Returns the tables of iptables-legacy that have no rules, such as `ip6 mangle`. */
  emptyLegacyTables(): string[];
  /** Returns undefined for a link that has ended. */
  wiring(linkIndex: number): LinkWiring | undefined;
}
