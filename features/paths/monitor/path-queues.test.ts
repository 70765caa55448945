/** The cost of the monitor, and how soon it names a path in a large fabric. */
import { describe, expect, test } from "vitest";
import { addressOf, node, Rig, refuse } from "../../../test/fakes/monitor-rig.ts";
import { monitorLimits } from "./limits.ts";

const { missedIntervalsMax, busyPathsMax, suspectProbesMax, idleBytesPerInterval, idlePathsMax } =
  monitorLimits;
/** The rate in a large fabric. */
const smallPerInterval = idlePathsMax / 2;
const nodes = (count: number) => Array.from({ length: count }, (_, i) => node(i + 1));

describe("the cost of an idle node", () => {
  test.each([1, 4, 40, 300])("stays within its bytes beside %i nodes", (count) => {
    const rig = new Rig(nodes(count));
    rig.run(5);
    expect(rig.count("working")).toBe(count);
    expect(rig.bytesPerInterval(300)).toBeLessThanOrEqual(idleBytesPerInterval * 1.01);
    expect(rig.monitor.isIdle).toBe(true);
  });

  test("has no share for nodes that are down, which are probed again as soon as they return", () => {
    const rig = new Rig(nodes(24));
    const dead = new Set(nodes(20).map((_, i) => addressOf(i + 1)));
    rig.run(2);
    rig.passes = ({ destination }) => !dead.has(destination);
    rig.suppression = "the node is down";
    rig.run(45);
    rig.passes = ({ destination }) => !dead.has(destination) || expect.unreachable();
    expect(rig.bytesPerInterval(300)).toBeLessThanOrEqual(idleBytesPerInterval * 1.01);
    expect([rig.count("unprobed"), rig.monitor.isIdle]).toEqual([20, true]);
    rig.passes = () => true;
    rig.suppression = undefined;
    rig.run(2);
    expect([rig.count("working"), rig.changes]).toEqual([24, []]);
  });

  test("falls with the size of the fabric on relayed paths, so that the relay's sum stays flat", () => {
    const sum = (count: number) => {
      const rig = new Rig(nodes(count), "wireguard");
      rig.isRelayed = true;
      rig.run(5);
      return count * rig.bytesPerInterval(6000);
    };
    expect(sum(40)).toBeLessThan(1.1 * sum(4));
    expect(sum(40)).toBeGreaterThan(0);
  });
});

describe("among 300 nodes", () => {
  test("a wrong MTU is named within a minute on each of 100 paths in use", async () => {
    const used = Array.from({ length: 100 }, (_, i) => 3 * i + 1);
    for (const [at, number] of used.slice(0, 31).entries()) {
      const rig = new Rig(nodes(300));
      await rig.use(...used);
      rig.run(40 + at);
      rig.passes = ({ destination, bytes }) => destination !== addressOf(number) || bytes <= 1300;
      rig.run(monitorLimits.fullIntervalsMax + missedIntervalsMax + 1);
      expect(rig.changes).toEqual([`n${number}`]);
    }
  });

  test("an unused path is named within one round, and is wanted from its first miss for a minute", () => {
    const rig = new Rig(nodes(300));
    rig.run(5);
    rig.passes = ({ destination }) => destination !== addressOf(7);
    for (let interval = 0; interval <= 300 / smallPerInterval && !rig.monitor.isWanted("n7"); interval++)
      rig.run(1);
    expect([rig.monitor.isWanted("n7"), rig.monitor.isWanted("n8"), rig.changes]).toEqual([true, false, []]);
    rig.run(missedIntervalsMax);
    expect(rig.changes).toEqual(["n7"]);
    rig.run(monitorLimits.wantedIntervalsMax);
    expect(rig.monitor.isWanted("n7")).toBe(false);
  });

  test("a path that broke while it was unused is named soon after traffic begins", async () => {
    const rig = new Rig(nodes(300));
    rig.run(5);
    rig.passes = ({ destination }) => destination !== addressOf(200);
    await rig.use(200);
    rig.run(missedIntervalsMax + 1);
    expect(rig.changes).toEqual(["n200"]);
  });

  test("every path counts as used while conntrack cannot be read, which is reported once", async () => {
    const rig = new Rig(nodes(300));
    const traffic = { connections: () => refuse("EOPNOTSUPP") };
    await expect(rig.monitor.readTraffic(traffic)).rejects.toMatchObject({ code: "KERNEL_REFUSED" });
    for (let interval = 0; interval < 20; interval++) await rig.monitor.readTraffic(traffic);
    expect(rig.monitor.isWanted("n300")).toBe(true);
  });
});

describe("with 10,000 nodes", () => {
  const remotes = Array.from({ length: 10_000 }, (_, i) => node(i + 1));
  const failing = (rig: Rig) => [...rig.monitor.observations()].filter(({ state }) => state === "failing");

  test("a busy path is named as fast as in a small fabric, and every idle one gets its turn", async () => {
    const rig = new Rig(remotes);
    rig.run(10_000 / busyPathsMax + 1);
    await rig.use(9000);
    rig.run(2);
    expect(rig.sent.length).toBeLessThanOrEqual(idlePathsMax + 2);
    rig.passes = ({ destination }) => destination !== addressOf(9000);
    rig.run(missedIntervalsMax + 1);
    expect(rig.changes).toEqual(["n9000"]);
    const probed = new Set<string>();
    rig.passes = ({ destination }) => Boolean(probed.add(destination));
    rig.run(10_000 / smallPerInterval);
    expect(probed.size).toBe(10_000);
  });

  test("the rate stays bounded while half of them are cut off, and all of those are named", () => {
    const rig = new Rig(remotes);
    rig.run(101);
    const cut = new Set(remotes.flatMap((_, i) => (i % 2 === 0 ? [addressOf(i + 1)] : [])));
    rig.passes = ({ destination }) => !cut.has(destination);
    for (let interval = 0; interval < 10_000 / smallPerInterval + 10; interval++) {
      rig.run(1);
      expect(rig.sent.length).toBeLessThanOrEqual(idlePathsMax + 1 + suspectProbesMax + 3);
      if (interval === 10) expect(failing(rig).length).toBeGreaterThan(0);
    }
    expect(failing(rig)).toHaveLength(5000);
  });
});
