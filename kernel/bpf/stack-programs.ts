/** Finds BPF programs inside the network stack. Linux has no one list of their places, so their type counts. */
import { closeDescriptor } from "../libc/libc.ts";
import { nextProgramId } from "./commands.ts";
import { describeProgram, openProgram } from "./tcx.ts";

/** BPF_PROG_TYPE_LWT_IN, _LWT_OUT, _LWT_XMIT and _NETFILTER */
const stackTypes = [10, 11, 12, 32];

/** Ids only rise, so each call examines only the new programs and those that it has found before. */
export function stackProgramLister(): () => readonly string[] {
  let lastId = 0;
  let ids: readonly number[] = [];
  return () => {
    const candidates = [...ids];
    for (let id = nextProgramId(lastId); id !== undefined; id = nextProgramId(id)) candidates.push(id);
    const found = candidates.flatMap((id) => {
      const fd = openProgram(id);
      if (fd === undefined) return [];
      try {
        return [describeProgram(fd)].filter(({ type }) => stackTypes.includes(type));
      } finally {
        closeDescriptor(fd);
      }
    });
    lastId = Math.max(lastId, candidates.at(-1) ?? 0);
    ids = found.map(({ id }) => id);
    return found.map(({ id, name }) => name || `${id}`);
  };
}
