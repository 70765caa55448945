/**
 * The tcx program of another tool. It counts the datagrams of the comparison by their last four bytes, so also inside VXLAN,
 * and passes every packet on. It is written as instructions (RFC 9669), so that the virtual machine needs no compiler.
 *
 * The XDP program counts all packets.
 */
import { closeSync } from "node:fs";
import { commands, run } from "../../kernel/bpf/commands.ts";
import { bpf, fixedBytes } from "../../kernel/libc/bpf.ts";
import type { Host } from "../lab/host.ts";
import { inside } from "./twins.ts";

export const datagramEnd = "seen";

export interface CounterPlace {
  readonly link: string;
  readonly hook: keyof typeof hooks;
  /** Among the programs that the hook already has. */
  readonly position: keyof typeof positions;
}

export interface PacketCounter {
  /** Returns what it has seen since the last `reset`. */
  read(): string;
  reset(): void;
  close(): void;
}

/** BPF_TCX_INGRESS, BPF_TCX_EGRESS; BPF_F_BEFORE, BPF_F_AFTER */
const hooks = { ingress: 46, egress: 47 } as const;
const positions = { first: 8, last: 16 } as const;
const valueBytes = 24;
/** BPF_PROG_TYPE_SCHED_CLS, BPF_PROG_TYPE_XDP */
const programTypes = { tcx: 3, xdp: 6 } as const;
/** BPF_LINK_CREATE, with BPF_XDP and XDP_FLAGS_SKB_MODE */
const xdpLink = { command: 28, type: 37, flags: 2 } as const;

/** Opcode, destination register, source register, offset, immediate value. */
type Instruction = readonly [number, number, number, number, number];

export function attachCounter(on: Pick<Host, "netns" | "run">, place: CounterPlace): PacketCounter {
  const { map, program, access } = load(programTypes.tcx, countDatagrams);
  const attachment = { link: indexOf(on, place.link), program, type: hooks[place.hook] };
  inside(on, () => run("attach the counter", "attach", { ...attachment, flags: positions[place.position] }));
  return {
    read() {
      const [packets, bytes, tagged] = access("lookUp");
      return `${packets} datagrams, ${bytes} bytes, ${tagged} VLAN tags`;
    },
    reset: () => void access("update"),
    close() {
      inside(on, () => bpf(commands.detach, attachment));
      for (const descriptor of [program, map]) closeSync(descriptor);
    },
  };
}

export function attachXdpCounter(on: Pick<Host, "netns" | "run">, name: string) {
  const { map, program, access } = load(programTypes.xdp, countAll);
  const { command, type, flags } = xdpLink;
  const link = indexOf(on, name);
  const attachment = inside(on, () => bpf(command, { program, link, type, flags }));
  if (attachment < 0) throw new Error(`attach an XDP program to ${name}: errno ${-attachment}`);
  return {
    packets: () => Number(access("lookUp")[0]),
    [Symbol.dispose]() {
      for (const descriptor of [attachment, program, map]) closeSync(descriptor);
    },
  };
}

function indexOf(on: Pick<Host, "run">, link: string): number {
  return Number.parseInt(on.run(["ip", "-o", "link", "show", link]), 10);
}

function load(type: number, instructionsFor: (map: number) => readonly Instruction[]) {
  const map = run("create an array", "createMap", { type: 2, keyBytes: 4, valueBytes, entriesMax: 1 });
  const code = assemble(instructionsFor(map));
  const attributes = { type, instructions: code.length / 8, code, licence: fixedBytes(1) };
  const access = (command: "lookUp" | "update") => {
    const value = fixedBytes(valueBytes);
    run("access the counts", command, { map, key: fixedBytes(4), value });
    return [0, 8, 16].map((at) => value.readBigUInt64LE(at));
  };
  return { map, program: run("load the counter", "loadProgram", attributes), access };
}

function countAll(map: number): readonly Instruction[] {
  return [
    [0x18, 1, 2, 0, map], // r1 = the value of the array, in two instructions
    [0x00, 0, 0, 0, 0],
    [0xb7, 2, 0, 0, 1],
    [0xdb, 1, 2, 0, 0], // packets += 1
    [0xb7, 0, 0, 0, 2],
    [0x95, 0, 0, 0, 0], // return XDP_PASS
  ];
}

function countDatagrams(map: number): readonly Instruction[] {
  return [
    [0xbf, 6, 1, 0, 0], // r6 = skb
    [0x61, 2, 6, 0, 0], // r2 = skb->len
    [0x07, 2, 0, 0, -4], // r2 -= 4
    [0xbf, 3, 10, 0, 0], // r3 = stack
    [0x07, 3, 0, 0, -8], // r3 -= 8
    [0xb7, 4, 0, 0, 4], // r4 = 4
    [0x85, 0, 0, 0, 26], // bpf_skb_load_bytes(), which zeroes the bytes if it fails
    [0x61, 1, 10, -8, 0], // r1 = these bytes
    [0x55, 1, 0, 8, Buffer.from(datagramEnd).readInt32LE()], // skip the counts for other packets
    [0x18, 1, 2, 0, map], // r1 = the value of the array, in two instructions
    [0x00, 0, 0, 0, 0],
    [0xb7, 2, 0, 0, 1],
    [0xdb, 1, 2, 0, 0], // packets += 1
    [0x61, 2, 6, 0, 0],
    [0xdb, 1, 2, 8, 0], // bytes += skb->len
    [0x61, 2, 6, 20, 0],
    [0xdb, 1, 2, 16, 0], // tagged += skb->vlan_present
    [0xb7, 0, 0, 0, -1],
    [0x95, 0, 0, 0, 0], // return TCX_NEXT
  ];
}

function assemble(instructions: readonly Instruction[]): Buffer {
  const code = fixedBytes(instructions.length * 8);
  for (const [index, [opcode, destination, source, offset, value]] of instructions.entries()) {
    code.writeUInt16LE(opcode | (destination << 8) | (source << 12), index * 8);
    code.writeInt16LE(offset, index * 8 + 2);
    code.writeInt32LE(value, index * 8 + 4);
  }
  return code;
}
