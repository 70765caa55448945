import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { readJson, writeJson } from "../../../daemon/agent/index.ts";
import { Teardown } from "../../../daemon/process/teardown.ts";
import { MemoryStore } from "../../../store/index.ts";
import { MemoryKernel } from "../../../test/fakes/kernel/memory-kernel.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { openOwnDns } from "./own-dns.ts";

const graceMs = 30_000;

test("the stored switch lasts through a stop, a silent engine and a recreation, and ends with the last container", async () => {
  const clock = new ManualClock();
  const journal = new MemoryStore();
  const teardown = new Teardown();
  onTestFinished(async () => void (await teardown.run()));
  let stopped: readonly string[] | undefined = ["usual", "own"];
  await writeJson(journal, "docker-own-dns", true);
  const ownDns = await openOwnDns(
    {
      kernel: new MemoryKernel(),
      clock,
      graceMs,
      engine: {
        async containers() {
          if (!stopped) throw new Error("no answer");
          return stopped.map((id) => ({ id, name: id, isRunning: false, networks: [] }));
        },
        async inspect(id) {
          if (!stopped) throw new Error("no answer");
          return stopped.includes(id)
            ? { HostConfig: { Dns: id === "own" ? ["192.0.2.53"] : null } }
            : undefined;
        },
      },
      containers: () => [],
      isVisible: () => true,
      answer: async () => undefined,
      onFailure: () => undefined,
    },
    journal,
    teardown,
  );
  await ownDns.expect([]);
  const switchAfter = async (containers: typeof stopped, reviews: number) => {
    stopped = containers;
    for (let count = 0; count < reviews; count++) {
      await clock.advance(graceMs);
      await setImmediate();
    }
    return readJson(journal, "docker-own-dns");
  };
  expect(await switchAfter(["usual", "own"], 3)).toBe(true);
  expect(await switchAfter(undefined, 3)).toBe(true);
  expect(await switchAfter(["usual"], 1)).toBe(true);
  expect(await switchAfter(["usual", "own"], 1)).toBe(true);
  expect(await switchAfter(["usual"], 2)).toBe(false);
  await ownDns.noteCreated(async () => ({ dns: ["192.0.2.53"] }));
  await ownDns.expect([]);
  expect(await readJson(journal, "docker-own-dns")).toBe(true);
});
