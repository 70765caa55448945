import { expect, test } from "vitest";
import { reportLimits } from "../../process/limits.ts";
import { StandbyProbes } from "./standby-probes.ts";

const { standbyMissesMax, standbyProbesPerTurn } = reportLimits;

function probed(nodeCount: number) {
  const world = { isUp: false, draw: 0, probes: 0 };
  const standby = new StandbyProbes({
    probe: async (address) => {
      world.probes++;
      return world.isUp ? undefined : { address, reason: `miss ${world.probes}` };
    },
    nodeCount: () => nodeCount,
    random: () => world.draw,
  });
  return { world, standby };
}

test("StandbyProbes reports a server after consecutive misses, until it answers or takes the session", async () => {
  const { world, standby } = probed(3);
  for (let turn = 1; turn <= standbyMissesMax; turn++) {
    expect(standby.unreachable).toEqual([]);
    await standby.turn(["s2:8502"], turn);
  }
  expect(standby.unreachable).toEqual([{ address: "s2:8502", reason: "miss 1", sinceMs: 1 }]);
  world.isUp = true;
  await standby.turn(["s2:8502"], 9);
  expect(standby.unreachable).toEqual([]);
  world.isUp = false;
  for (let turn = 0; turn < standbyMissesMax; turn++) await standby.turn(["s2:8502"], turn);
  await standby.turn([], 9);
  expect(standby.unreachable).toEqual([]);
});

test("StandbyProbes probes rarely in a large fabric, but every turn after a miss", async () => {
  const { world, standby } = probed(100 * standbyProbesPerTurn);
  for (const [draw, probes] of [
    [0.011, 0],
    [0.009, 1],
    [0.9, 2],
  ] as const) {
    world.draw = draw;
    await standby.turn(["s2:8502"], 0);
    expect(world.probes).toBe(probes);
  }
});
