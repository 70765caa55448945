/** A short run of `npm run chaos:lab` with all verdicts and a fixed seed that covers every kind of fault. */
import { expect, test } from "vitest";
import { allKinds } from "../chaos/lab/faults/plan.ts";
import { playChaos } from "../chaos/lab/play.ts";

test("under every kind of fault, processes lose, duplicate and leak nothing, and report the true age of answers", async () => {
  const result = await playChaos({ seed: 18, durationMs: 20_000, rounds: 0 });
  const broken = result.verdicts.filter(({ against }) => against.length > 0);
  expect(broken, result.logs).toEqual([]);
  // Make sure that the run did real work.
  const kinds = Object.keys(result.faults).map((name) => name.split(" ")[0]);
  expect(kinds).toEqual(expect.arrayContaining(allKinds));
  expect(result.containers.adds).toBeGreaterThan(0);
  expect(result.writeGroups).toBeGreaterThan(0);
  for (const kind of ["get", "put", "cas", "log", "fenced write"])
    expect([kind, result.operations[kind]?.ok ?? 0]).not.toEqual([kind, 0]);
}, 300_000);
