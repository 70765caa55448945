/**
 * The maps and programs of an object file, loaded with bpf(2) alone: a host needs no libbpf, BTF or bpffs. Linux keeps
 * them while a descriptor is open or a program is attached.
 */
import { fixedBytes, fixedCopy } from "../libc/bpf.ts";
import { closeDescriptor } from "../libc/libc.ts";
import { refusal } from "../refusal.ts";
import { attempt } from "./commands.ts";
import { type MapDefinition, type ProgramDefinition, readObjectFile, textAt } from "./elf.ts";
import { OpenMap } from "./open-map.ts";
import { describeProgram } from "./tcx.ts";
import type { BpfMap, LoadedObject, Program } from "./traffic-control.ts";

/** BPF_PROG_TYPE_SCHED_CLS */
const classifier = 3;
const instructionBytes = 8;
/** BPF_PSEUDO_MAP_FD as the source register of an instruction. */
const loadsMap = 0x10;
/** The programs call no helper that demands the GPL. */
const licence = "Apache-2.0\0";
/** Linux keeps the end of a longer log of the verifier. */
const logBytes = 4096;

export class BpfObject implements LoadedObject {
  readonly #maps = new Map<string, OpenMap>();
  readonly #programs = new Map<string, Program>();

  /** `openExisting` returns a descriptor for a map that is not to be created. @throws KERNEL_REFUSED, KERNEL_BAD_MESSAGE */
  constructor(file: Buffer, openExisting: (map: MapDefinition) => number | undefined) {
    const { maps, programs } = readObjectFile(file);
    try {
      for (const map of maps) this.#maps.set(map.name, new OpenMap(map, openExisting(map)));
      for (const each of programs) this.#programs.set(each.name, describeProgram(this.#load(each)));
    } catch (error) {
      this.close();
      throw error;
    }
  }

  program(name: string): Program {
    return named(this.#programs, name);
  }

  map(name: string): BpfMap {
    return named(this.#maps, name);
  }

  close(): void {
    for (const open of [this.#programs, this.#maps]) {
      for (const { fd } of open.values()) closeDescriptor(fd);
      open.clear();
    }
  }

  #load({ name, code: unlinked, mapUses }: ProgramDefinition): number {
    const code = fixedCopy(unlinked);
    for (const { at, map } of mapUses) {
      code.writeUInt8(code.readUInt8(at + 1) | loadsMap, at + 1);
      code.writeInt32LE(named(this.#maps, map).fd, at + 4);
    }
    const load = (log?: Buffer) =>
      attempt("loadProgram", {
        type: classifier,
        instructions: code.length / instructionBytes,
        code,
        licence: fixedCopy(Buffer.from(licence)),
        logLevel: log ? 1 : 0,
        logBytes: log?.length ?? 0,
        log: log ?? 0n,
        kernelVersion: 0,
        flags: 0,
        name,
      });
    const result = load();
    if (result >= 0) return result;
    // The log slows the verifier down, so only a second attempt asks for it.
    const log = fixedBytes(logBytes);
    const second = load(log);
    if (second >= 0) return second;
    const lines = textAt(log, 0).split("\n");
    const reason = lines.findLast((line) => line !== "" && !line.startsWith("processed "));
    throw refusal(`load BPF program ${name}`, -result, reason);
  }
}

function named<T>(all: ReadonlyMap<string, T>, name: string): T {
  const one = all.get(name);
  if (one === undefined) throw refusal(`find ${name} in a BPF object`, "ENOENT");
  return one;
}
