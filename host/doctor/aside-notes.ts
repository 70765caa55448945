/** The fast path steps aside for whatever it is not known to reproduce. That costs CPU time, but it is no problem. */
import { printable } from "../../base/files/index.ts";
import { count } from "../../base/text/index.ts";
import type { HostUses } from "./uses.ts";

const notesMax = 10;
const costs = {
  all: "established connections need about twice the CPU time",
  some: "their established connections need about twice the CPU time",
  tunnel: "established connections between nodes need about half as much CPU time again",
} as const;

export function asideNotes({ fastPathAside = [] }: HostUses): string[] {
  const notes = fastPathAside.slice(0, notesMax).map(({ what, extent, cost, name }) => {
    const note = `the fast path does not know ${what}, so ${extent} take the normal path, and ${costs[cost]}`;
    if (name === undefined) return printable(note);
    return printable(
      `${note}; if it is enough that this rule sees about one packet per second of each flow, write \`fast-path-harmless: [${name}]\` into /etc/heddle/heddle.yaml, or add the name to that list, and restart Heddle`,
    );
  });
  const further = fastPathAside.length - notes.length;
  return further > 0
    ? [...notes, `the fast path also steps aside for ${count(further, "further cause")}`]
    : notes;
}
