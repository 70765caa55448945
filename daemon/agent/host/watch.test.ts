import { describe, expect, test } from "vitest";
import { parseCidr } from "../../../base/addr/index.ts";
import type { HostView } from "../../../host/doctor/host-view.ts";
import { defaultUses, type ProbeFindings } from "../../../host/doctor/uses.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { hostWatchLimits } from "./limits.ts";
import { HostWatch } from "./watch.ts";

/** A host whose only possible problems are a full disk and the findings of its probes. */
function watched() {
  const clock = new ManualClock();
  const disk = { freeBytes: 0, totalBytes: 2 ** 34 };
  const logged: string[] = [];
  const host: HostView = {
    isRoot: false,
    run: async (command) => (command[0] === "nft" ? "nftables v1.0.6" : undefined),
    read: () => undefined,
    list: () => [],
    writtenMs: () => undefined,
    space: () => ({ ...disk }),
    addresses: () => [],
  };
  const log = {
    debug() {},
    info() {},
    error() {},
    warn: (_: object, text: string) => void logged.push(text),
  };
  const found: { probes?: ProbeFindings } = {};
  const watch = new HostWatch({ host, uses: () => ({ ...defaultUses("/data"), ...found }), clock, log });
  return { watch, clock, disk, found, logged };
}

describe("HostWatch", () => {
  test("logs a problem once, and again when it reappears", async () => {
    const { watch, clock, disk, logged } = watched();
    watch.start();
    await clock.advance(hostWatchLimits.hostFirstPollMs);
    await expect.poll(() => logged).toEqual([expect.stringMatching(/^host: the disk of \/data is full/)]);
    await watch.status();
    expect(logged).toHaveLength(1);
    disk.freeBytes = 2 ** 33;
    expect(await watch.status()).toMatchObject({ state: "ok", summary: "nothing is in the way" });
    disk.freeBytes = 0;
    await clock.advance(hostWatchLimits.hostPollMs);
    await expect.poll(() => logged).toHaveLength(2);
    watch.stop();
  });

  test("shows an up-to-date status while a problem is known", async () => {
    const { watch, disk } = watched();
    expect(await watch.status()).toMatchObject({ name: "host", state: "degraded" });
    disk.freeBytes = 2 ** 33;
    expect(await watch.status()).toMatchObject({ state: "ok" });
  });
});

describe("after the fix of a problem that lost probes", () => {
  const losses = [{ what: "queries", family: 4, isUntracked: false, failsReversePath: false }] as const;

  async function fixed() {
    const rig = watched();
    rig.disk.freeBytes = 2 ** 33;
    rig.found.probes = { losses, divertedBy: { priority: 5270, table: 52, route: parseCidr("0.0.0.0/0") } };
    expect((await rig.watch.status()).summary).toContain("the ip rule with priority 5270");
    rig.found.probes = { losses };
    expect(await rig.watch.status()).toMatchObject({ state: "ok" });
    return rig;
  }

  test("the probes from before are no new problem", async () => {
    const { watch, clock, found, logged } = await fixed();
    await watch.pollAgain();
    expect((await watch.status()).details?.["uses"]).not.toHaveProperty("probes");
    found.probes = { losses: [] };
    await clock.advance(hostWatchLimits.oldProbesMs);
    await watch.pollAgain();
    expect(logged).toHaveLength(1);
  });

  test("a loss that goes on is reported without a request", async () => {
    const { clock, logged } = await fixed();
    await clock.advance(hostWatchLimits.oldProbesMs);
    await expect.poll(() => logged.at(-1)).toContain("probes show that this host loses queries");
  });
});
