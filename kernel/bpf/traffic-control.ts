/** The contract for BPF programs on links, and for the queues beside them. All methods throw KERNEL_REFUSED. */

export type LinkHook = "ingress" | "egress";

export interface Program {
  readonly name: string;
  readonly fd: number;
}

export interface LoadedObject {
  /** Returns a program by the name of its function, which starts with `heddle_`. */
  program(name: string): Program;
  /** Sets the first value of an array. */
  write(map: string, bytes: Buffer): void;
  /** Returns the 64-bit counters in the first value of a per-CPU array, each summed over all CPUs. */
  sum(map: string): readonly number[];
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
}

export interface TrafficControl {
  /** Loads an object file of clang; elf.ts says what it may contain. */
  load(file: Buffer, inheritance?: Inheritance): LoadedObject;
  /** Returns the name of Heddle's program on this hook, also of one that an earlier process attached. */
  attached(linkIndex: number, hook: LinkHook): string | undefined;
  /**
   * Attaches a program, replaces Heddle's current one in one step, or detaches it. Its place is next to the network stack,
   * so the programs of others see all packets.
   */
  attach(linkIndex: number, hook: LinkHook, program: Program | undefined): void;
  qdiscs(): readonly Qdisc[];
}
