import { expect, onTestFinished, test } from "vitest";
import type { StoreMember } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { fabricStatusLimits } from "../../process/limits.ts";
import { MemberWatch } from "./member-watch.ts";

const { memberProbeEveryMs, memberSettleMs, memberCalmProbeMs } = fabricStatusLimits;

/** Returns a watch that has settled, and counts its further probes. */
async function settled(calm: string | undefined, state: StoreMember["state"] = "answering") {
  const clock = new ManualClock();
  const world = { calm, state, probes: 0 };
  const watch = new MemberWatch({
    clock,
    store: { store: "etcd:http://192.0.2.1:2379" },
    calmMembers: () => world.calm,
    async probe() {
      world.probes++;
      return [{ address: "192.0.2.1:2379", state: world.state }];
    },
  });
  onTestFinished(() => watch.close());
  await clock.advance(memberSettleMs + memberProbeEveryMs);
  world.probes = 0;
  return { clock, world, watch };
}

test("MemberWatch probes rarely while the server's own view shows the same healthy members", async () => {
  const { clock, world } = await settled("a");
  await clock.advance(memberCalmProbeMs);
  expect(world.probes).toBe(1);
});

test("MemberWatch names a lost member after that view has ceased to be calm", async () => {
  const { clock, world, watch } = await settled("a");
  Object.assign(world, { calm: undefined, state: "silent" });
  await clock.advance(1000 + memberProbeEveryMs);
  expect(watch.members).toMatchObject([{ state: "silent" }]);
});

test("MemberWatch probes within a second when the members have changed", async () => {
  const { clock, world } = await settled("a");
  world.calm = "a,b";
  await clock.advance(1000);
  expect(world.probes).toBe(1);
});

test.each([
  ["without such a view", undefined, "answering"],
  ["while its probes contradict that view", "a", "silent"],
] as const)("MemberWatch keeps probing %s", async (_, calm, state) => {
  const { clock, world } = await settled(calm, state);
  await clock.advance(10 * memberProbeEveryMs);
  expect(world.probes).toBe(10);
});
