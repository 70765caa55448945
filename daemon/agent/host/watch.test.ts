import { describe, expect, test } from "vitest";
import type { HostView } from "../../../host/doctor/host-view.ts";
import { defaultUses } from "../../../host/doctor/uses.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { hostWatchLimits } from "./limits.ts";
import { HostWatch } from "./watch.ts";

/** A host whose only possible problem is a full disk. */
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
  const watch = new HostWatch({ host, uses: () => defaultUses("/data"), clock, log });
  return { watch, clock, disk, logged };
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
