/**
 * Attaches programs to links by tcx (Linux 6.6), which needs no qdisc and so leaves room for those of CNI plugins. An
 * attachment outlives the process and ends with its link. Heddle's programs are recognized by their names, and those of
 * others are never changed. All functions work in the namespace of the calling thread.
 */
import { fixedBytes } from "../libc/bpf.ts";
import { closeDescriptor } from "../libc/index.ts";
import { refusedErrno } from "../refusal.ts";
import { run } from "./commands.ts";
import { textAt } from "./elf.ts";
import type { LinkHook, Program } from "./traffic-control.ts";

const ownPrefix = "heddle_";
/** BPF_TCX_INGRESS, BPF_TCX_EGRESS */
const attachTypes = { ingress: 46, egress: 47 } as const;
/** BPF_F_REPLACE, BPF_F_BEFORE, BPF_F_AFTER */
const position = { replace: 4, first: 8, last: 16 } as const;
/** BPF_MPROG_MAX */
const programsMax = 64;
/** The name in `struct bpf_prog_info`. */
const info = { nameAt: 64, bytes: 80 } as const;

export function attachedName(link: number, hook: LinkHook): string | undefined {
  return withOwn(link, hook, (own) => own?.name);
}

export function setProgram(link: number, hook: LinkHook, program: Program | undefined): void {
  const type = attachTypes[hook];
  withOwn(link, hook, (own) => {
    if (program) {
      const flags = own ? position.replace : position[hook === "ingress" ? "last" : "first"];
      const attributes = { link, program: program.fd, type, flags, replaced: own?.fd ?? 0 };
      run(`attach ${program.name} to link ${link}`, "attach", attributes);
    } else if (own) run(`detach ${own.name} from link ${link}`, "detach", { link, program: own.fd, type });
  });
}

function withOwn<T>(link: number, hook: LinkHook, use: (own: Program | undefined) => T): T {
  const ids = fixedBytes(4 * programsMax);
  const query = { link, type: attachTypes[hook], queryFlags: 0, attachFlags: 0, ids, count: programsMax };
  run(`list the tcx programs of link ${link}`, "listAttached", query);
  for (const id of new Uint32Array(ids.buffer).filter(Boolean)) {
    const fd = openProgram(id);
    if (fd === undefined) continue;
    try {
      const name = nameOf(fd);
      if (name.startsWith(ownPrefix)) return use({ name, fd });
    } finally {
      closeDescriptor(fd);
    }
  }
  return use(undefined);
}

/** Returns undefined for a program that has just ended. */
function openProgram(id: number): number | undefined {
  try {
    return run(`open BPF program ${id}`, "openProgram", { id });
  } catch (error) {
    if (refusedErrno(error) === "ENOENT") return undefined;
    throw error;
  }
}

function nameOf(fd: number): string {
  const description = fixedBytes(info.bytes);
  run("describe a BPF program", "describe", { fd, bytes: info.bytes, description });
  return textAt(description, info.nameAt);
}
