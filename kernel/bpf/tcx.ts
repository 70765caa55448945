/**
 * Attaches programs to links by tcx (Linux 6.6), which needs no qdisc and so leaves room for those of CNI plugins. An
 * attachment outlives the process and ends with its link. Heddle's programs are recognized by their names, and those of
 * others are never changed. All functions work in the namespace of the calling thread.
 */
import { addressOf, fixedBytes } from "../libc/bpf.ts";
import { closeDescriptor } from "../libc/libc.ts";
import { refusedErrno } from "../refusal.ts";
import { run } from "./commands.ts";
import { type MapDefinition, textAt } from "./elf.ts";
import type { LinkHook, Program } from "./traffic-control.ts";

const ownPrefix = "heddle_";
/** BPF_TCX_INGRESS, BPF_TCX_EGRESS */
const attachTypes = { ingress: 46, egress: 47 } as const;
/** BPF_F_REPLACE, BPF_F_BEFORE, BPF_F_AFTER */
const position = { replace: 4, first: 8, last: 16 } as const;
/** BPF_MPROG_MAX */
const programsMax = 64;
/** MAX_USED_MAPS */
const mapsMax = 64;
/** Offsets in `struct bpf_prog_info` and `struct bpf_map_info`. */
const programInfo = { type: 0, id: 4, mapCount: 52, mapIds: 56, name: 64, bytes: 80 } as const;
const mapInfo = { type: 0, keyBytes: 8, valueBytes: 12, entriesMax: 16, name: 24, bytes: 40 } as const;

export function attachedName(link: number, hook: LinkHook): string | undefined {
  return withOwn(link, hook, (own) => own?.name);
}

export function programIds(link: number, hook: LinkHook): readonly number[] {
  const ids = fixedBytes(4 * programsMax);
  const query = { link, type: attachTypes[hook], queryFlags: 0, attachFlags: 0, ids, count: programsMax };
  run(`list the tcx programs of link ${link}`, "listAttached", query);
  const inOrder = [...idsIn(ids)];
  return hook === "ingress" ? inOrder.reverse() : inOrder;
}

export function setProgram(link: number, hook: LinkHook, program: Program | undefined): void {
  const type = attachTypes[hook];
  withOwn(link, hook, (own) => {
    const replaced = program && own?.id === programIds(link, hook)[0] ? own : undefined;
    if (own && !replaced)
      run(`detach ${own.name} from link ${link}`, "detach", { link, program: own.fd, type });
    if (!program) return;
    const flags = replaced ? position.replace : position[hook === "ingress" ? "last" : "first"];
    const attributes = { link, program: program.fd, type, flags, replaced: replaced?.fd ?? 0 };
    run(`attach ${program.name} to link ${link}`, "attach", attributes);
  });
}

export function describeProgram(fd: number): Program & { readonly type: number } {
  const info = describe(fd, fixedBytes(programInfo.bytes));
  return {
    fd,
    type: info.readUInt32LE(programInfo.type),
    id: info.readUInt32LE(programInfo.id),
    name: textAt(info, programInfo.name),
  };
}

/** Opens the map of that name and shape which Heddle's ingress program on one of the links uses. */
export function openAttachedMap(links: readonly number[], wanted: MapDefinition): number | undefined {
  for (const link of links) {
    try {
      const fd = withOwn(link, "ingress", (own) => own && openMapOf(own, wanted));
      if (fd !== undefined) return fd;
    } catch (error) {
      if (refusedErrno(error) !== "ENODEV") throw error;
    }
  }
  return undefined;
}

function openMapOf(program: Program, wanted: MapDefinition): number | undefined {
  const ids = fixedBytes(4 * mapsMax);
  const request = fixedBytes(programInfo.bytes);
  request.writeUInt32LE(mapsMax, programInfo.mapCount);
  request.writeBigUInt64LE(addressOf(ids), programInfo.mapIds);
  describe(program.fd, request);
  for (const id of idsIn(ids)) {
    const fd = run(`open BPF map ${id}`, "openMap", { id });
    const info = describe(fd, fixedBytes(mapInfo.bytes));
    const shape = ["type", "keyBytes", "valueBytes", "entriesMax"] as const;
    const isAlike = shape.every((field) => info.readUInt32LE(mapInfo[field]) === wanted[field]);
    if (isAlike && textAt(info, mapInfo.name) === wanted.name) return fd;
    closeDescriptor(fd);
  }
  return undefined;
}

function withOwn<T>(link: number, hook: LinkHook, use: (own: Program | undefined) => T): T {
  for (const id of programIds(link, hook)) {
    const fd = openProgram(id);
    if (fd === undefined) continue;
    try {
      const program = describeProgram(fd);
      if (program.name.startsWith(ownPrefix)) return use(program);
    } finally {
      closeDescriptor(fd);
    }
  }
  return use(undefined);
}

/** Returns undefined for a program that has just ended. */
export function openProgram(id: number): number | undefined {
  try {
    return run(`open BPF program ${id}`, "openProgram", { id });
  } catch (error) {
    if (refusedErrno(error) === "ENOENT") return undefined;
    throw error;
  }
}

/** Lets Linux fill in `info`, and returns it. */
function describe(fd: number, info: Buffer): Buffer {
  run("describe a BPF object", "describe", { fd, bytes: info.length, info });
  return info;
}

function idsIn(list: Buffer): Uint32Array {
  return new Uint32Array(list.buffer).filter((id) => id !== 0);
}
