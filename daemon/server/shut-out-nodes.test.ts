import { expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { worded } from "../../test/fixtures/worded.ts";
import { ShutOutNodes } from "./shut-out-nodes.ts";

test("a machine is a problem while it is refused again and again, until it joins or stops trying", async () => {
  const clock = new ManualClock();
  const live = new Set<string>();
  const nodes = new ShutOutNodes(clock, (node) => live.has(node));
  const lasting = [{ name: "spot" }, { name: "lab", tenant: "physics" }];
  for (const node of [...lasting, { name: "revoked" }]) nodes.noteRefusal(node);
  await clock.advance(20_000);
  expect(nodes.problems()).toEqual([]);
  for (const node of lasting) nodes.noteRefusal(node);
  expect(nodes.problems().map(worded)).toMatchObject([
    { summary: expect.stringContaining("(spot)") },
    { summary: expect.stringContaining("(lab)"), fix: expect.stringContaining("--tenant physics") },
  ]);
  live.add("spot");
  expect(nodes.problems()).toHaveLength(1);
  await clock.advance(61_000);
  expect(nodes.problems()).toEqual([]);
});

test("the many machines of one tenant do not hide that of another", async () => {
  const clock = new ManualClock();
  const nodes = new ShutOutNodes(clock, () => false);
  for (let n = 0; n < 1001; n++) nodes.noteRefusal({ name: `many-${n}`, tenant: "physics" });
  nodes.noteRefusal({ name: "lab", tenant: "genomics" });
  await clock.advance(20_000);
  nodes.noteRefusal({ name: "lab", tenant: "genomics" });
  expect(nodes.problems().map(worded)).toMatchObject([{ summary: expect.stringContaining("(lab)") }]);
});
