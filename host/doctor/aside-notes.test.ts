import { expect, test } from "vitest";
import { asideNotes } from "./aside-notes.ts";
import { defaultUses, type HostUses } from "./uses.ts";

const notesOf = (fastPathAside: NonNullable<HostUses["fastPathAside"]>) =>
  asideNotes({ ...defaultUses("/data"), fastPathAside });
const qdisc = { what: "the qdisc clsact on eth0", extent: "packets through eth0", cost: "some" } as const;

test("a note has the cause, the packets and the cost, and for a rule the line that calls it harmless", () => {
  const rule = { what: "the match length", extent: "all packets", cost: "all", name: "a/b/3fa9c1" } as const;
  expect(notesOf([qdisc, rule])).toEqual([
    expect.stringMatching(
      /clsact on eth0, so packets through eth0 take the normal path.* twice the CPU time$/,
    ),
    expect.stringMatching(/one packet per second .* `fast-path-harmless: \[a\/b\/3fa9c1\]`/),
  ]);
});

test("many causes end in a count", () => {
  expect(notesOf(Array(25).fill(qdisc)).slice(10)).toEqual([expect.stringContaining("15 further causes")]);
});
