import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { cidrNth, familyOf, parseCidr, parseIp, parseMac } from "../../../base/addr/index.ts";
import { addressOf, blockOf, fabricOf, node, Rig, refuse } from "../../../test/fakes/monitor-rig.ts";
import { monitorLimits } from "./limits.ts";
import { monitoredPaths } from "./monitored-paths.ts";

const { missedIntervalsMax, newPathIntervalsMax } = monitorLimits;

describe("a permanent neighbour entry for the other node", () => {
  const ip = parseIp("192.0.2.1");
  const mac = parseMac("02:00:00:00:00:99");
  const eth0 = {
    index: 2,
    name: "eth0",
    mtu: 1500,
    up: true,
    detail: { kind: "other", type: "device" },
  } as const;

  test.each([
    ["is named for a silent path", {}, { ip, mac, link: "eth0" }],
    ["is not named for a path that only drops large packets", { bytesMax: 1300 }, undefined],
    ["is not named if Linux has learned it", { permanent: false }, undefined],
    ["is not named if the packets go to a gateway", { route: { via: parseIp("192.0.2.254") } }, undefined],
  ])("%s", async (_, setting: { bytesMax?: number; permanent?: boolean; route?: object }, pinned) => {
    const { bytesMax = 0, permanent = true, route } = setting;
    const rig = new Rig();
    rig.passes = ({ bytes }) => bytes <= bytesMax;
    rig.run(3 * newPathIntervalsMax);
    await rig.monitor.readNeighbours({
      routeTo: async () => ({ linkIndex: eth0.index, ...route }),
      neighbours: async () => [{ linkIndex: eth0.index, ip, mac, permanent }],
      links: async () => [eth0],
    });
    const observed = rig.run(0);
    expect(observed?.state === "failing" && observed.pinned).toEqual(pinned);
  });
});

describe("a path", () => {
  test("gets one probe per interval, fails after six missed intervals, and works after one answer of full size", () => {
    const rig = new Rig();
    rig.run(1);
    expect(rig.sent).toMatchObject([{ source: addressOf(0), destination: addressOf(1), bytes: 1450 }]);
    expect(rig.run(1)).toMatchObject({ state: "working" });
    expect(rig.sent).toHaveLength(1);
    rig.passes = () => false;
    expect(rig.run(missedIntervalsMax)).toMatchObject({ state: "working" });
    expect(rig.run(1)).toMatchObject({ state: "failing", fault: { cause: "silent", sinceMs: 3000 } });
    expect(rig.sent).toMatchObject([{ bytes: 64 }]);
    rig.passes = () => true;
    expect(rig.run(3)).toMatchObject({ state: "working" });
    expect(rig.changes).toEqual(["n1", "n1"]);
  });

  test("is named with the exact size that passes, and follows a limit that moves", async () => {
    const size = fc.integer({ min: 64, max: 1449 });
    await fc.assert(
      fc.property(size, size, (first, second) => {
        const rig = new Rig();
        rig.run(2);
        rig.passes = ({ bytes }) => bytes <= first;
        for (let interval = 0; interval < 2 && rig.sent.every(rig.passes); interval++) rig.run(1);
        expect(rig.run(missedIntervalsMax + 1)).toMatchObject({ fault: { cause: "size", sizeBytes: first } });
        rig.passes = ({ bytes }) => bytes <= second;
        expect(rig.run(10)).toMatchObject({ fault: { cause: "size", sizeBytes: second } });
        expect(rig.changes).toEqual(["n1"]);
      }),
    );
  });

  test("raises no alarm in ten hours in which every fifth probe is lost", async () => {
    const losses = await fc.sample(
      fc.nat(4).map((n) => n === 0),
      { seed: 1, numRuns: 100_000, plugins: [fc.unbiased()] },
    );
    const rig = new Rig();
    let probes = 0;
    rig.passes = () => losses[probes++ % losses.length] === false;
    rig.run(36_000);
    expect(rig.changes).toEqual([]);
  });

  test("that loses half of its packets is named within ten intervals, until three bursts pass", async () => {
    const losses = await fc.sample(fc.boolean(), { seed: 1, numRuns: 100_000, plugins: [fc.unbiased()] });
    const rig = new Rig();
    rig.run(2);
    for (let outage = 0; outage < 20; outage++) {
      rig.passes = () => losses.pop() === false;
      for (let interval = 0; interval < 20 && rig.sent.length === 1; interval++) rig.run(1);
      expect(rig.run(10)).toMatchObject({
        state: "failing",
        fault: { lossPercent: expect.closeTo(50, -1.7) },
      });
      rig.passes = () => true;
      expect(rig.run(5)).toMatchObject({ state: "working" });
    }
  });

  test("is not called lossy after short interruptions", () => {
    const rig = new Rig();
    for (let interval = 0; interval < 100; interval++) {
      rig.passes = () => interval % 5 === 0;
      rig.run(1);
    }
    expect(rig.changes).toEqual([]);
  });

  test("gets more time when it is new, and again after the other node was down", () => {
    const rig = new Rig();
    rig.passes = () => false;
    expect(rig.run(newPathIntervalsMax)).toMatchObject({ state: "unprobed" });
    expect(rig.run(1)).toMatchObject({ state: "failing" });
    rig.suppression = "the node is down";
    expect(rig.run(100)).toMatchObject({ state: "unprobed", reason: "the node is down" });
    rig.suppression = undefined;
    expect(rig.run(newPathIntervalsMax)).toMatchObject({ state: "unprobed" });
    expect(rig.run(1)).toMatchObject({ state: "failing" });
  });

  test.each([
    ["with containers", [blockOf(1)]],
    ["without containers", []],
  ])("through WireGuard %s that had failed fails again as soon as the other node is back", (_, blocks) => {
    const tunnel = { probeAddress: parseIp("254.0.0.1"), avoidsVxlan: false };
    const rig = new Rig([{ ...node(1, blocks), tunnel }], "wireguard");
    const carry = (bytes: number) => Object.assign(rig, { meshBytes: bytes, passes: () => bytes > 0 });
    carry(0);
    expect(rig.run(newPathIntervalsMax + 1)).toMatchObject({ state: "failing" });
    rig.suppression = "the node is down";
    expect(rig.run(5)).toMatchObject({ state: "unprobed", suspended: { cause: "silent" } });
    rig.suppression = undefined;
    expect(rig.run(1)).toMatchObject({ state: "failing", fault: { cause: "silent" } });
    carry(1500);
    expect(rig.run(2)).toMatchObject({ state: "working" });
    carry(0);
    const intervalsMax = blocks.length > 0 ? missedIntervalsMax : newPathIntervalsMax;
    expect(rig.run(intervalsMax - 1)).toMatchObject({ state: "working" });
  });

  test("fails if one of the other node's blocks has no route", () => {
    const rig = new Rig([node(1, [blockOf(1), blockOf(2), blockOf(3)])], "bgp");
    rig.passes = ({ destination }) => destination !== addressOf(3) || refuse("EHOSTUNREACH");
    expect(rig.run(missedIntervalsMax + 3)).toMatchObject({ state: "failing", hasRoute: false });
  });

  test("fails, and blames no firewall, if the packet filter refuses the probes for lack of a route", async () => {
    const rig = new Rig();
    rig.passes = () => refuse("EPERM");
    rig.isUnassigned = true;
    for (let interval = 0; interval <= newPathIntervalsMax; interval++) await Promise.resolve(rig.run(1));
    expect(rig.run(0)).toMatchObject({ state: "failing", hasRoute: false });
  });

  test("is unobserved if the host's own firewall drops the probes", () => {
    const rig = new Rig();
    rig.passes = () => refuse("EPERM");
    expect(rig.run(30)).toMatchObject({ state: "unprobed", reason: expect.stringContaining("firewall") });
  });

  test("is unobserved if its tunnel carries IPv4, and IPv6 has never been answered", () => {
    const rig = new Rig([node(1, [blockOf(1), parseCidr("fd00::40/122")])]);
    rig.passes = ({ destination }) => familyOf(destination) === 4;
    rig.run(30);
    expect([...rig.monitor.observations()]).toMatchObject([
      { state: "working" },
      { reason: expect.stringContaining("IPv6 is off") },
    ]);
  });

  test("through WireGuard follows the mesh while no container uses it", () => {
    const rig = new Rig([
      { ...node(1, []), tunnel: { probeAddress: parseIp("254.0.0.1"), avoidsVxlan: false } },
    ]);
    expect(rig.run(2)).toMatchObject({ state: "working", path: { backend: "wireguard" } });
    rig.meshBytes = 0;
    expect(rig.run(newPathIntervalsMax + 1)).toMatchObject({ fault: { cause: "silent" } });
  });

  test("ends its alarm when the other node leaves", () => {
    const rig = new Rig();
    rig.passes = () => false;
    rig.run(20);
    rig.monitor.follow(fabricOf([]));
    expect(rig.run(1)).toBeUndefined();
    expect([rig.changes, rig.sent]).toEqual([["n1", "n1"], []]);
  });
});

describe("monitoredPaths()", () => {
  const tunnel = { probeAddress: parseIp("254.0.0.1"), avoidsVxlan: true, mtu: 1380 };

  test.each([
    ["auto", {}, { backend: "vxlan", fullBytes: 1450 }],
    ["auto", { tunnel }, { backend: "wireguard", fullBytes: 1380 }],
    ["wireguard", { tunnel: { ...tunnel, mtu: 1200 } }, { backend: "wireguard", fullBytes: 1280 }],
    ["direct", {}, { backend: "direct", overheadBytes: 0 }],
    ["bridge", {}, { backend: "bridge", overheadBytes: 50 }],
  ])("takes the backend and the size of %s %j", (backend, more, path) => {
    expect(monitoredPaths(fabricOf([{ ...node(1), ...more }], backend))).toMatchObject([path]);
  });

  test("avoids an address of a block that is a static address on another node", () => {
    const [path] = monitoredPaths(fabricOf([node(1), node(2, [parseCidr(`${addressOf(1)}/32`)])]));
    expect(path?.ends?.destinations).toEqual([cidrNth(blockOf(1), 1)]);
  });
});
