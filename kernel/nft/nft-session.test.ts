/** Against the real nft. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { run, waitFor } from "../../test/lab/command.ts";
import { freeze } from "../../test/lab/freeze.ts";
import { requireSandbox } from "../../test/world.ts";
import { withinNetns, withNetns } from "../libc/netns.ts";
import type { NftOptions } from "./nft.ts";
import { NftSession } from "./nft-session.ts";
import { RecentRuns } from "./recent-runs.ts";

requireSandbox();

const netns = "nft-session";
const table = (name: string) => ({ table: { family: "inet", name } });
const nft = (command: string) => run(["ip", "netns", "exec", netns, "nft", command]);
let session: NftSession;

function open(options: Partial<NftOptions> = {}) {
  const runs = new RecentRuns(systemClock);
  const withinNamespace = <T>(action: () => T) =>
    withNetns(`/run/netns/${netns}`, (fd) => withinNetns(fd, action));
  session = new NftSession({ runs, withinNamespace, ...options });
  return { started: vi.spyOn(runs, "started").mock.calls, ended: vi.spyOn(runs, "ended").mock.calls };
}

beforeEach(() => void run(["ip", "netns", "add", netns]));
afterEach(() => {
  vi.restoreAllMocks();
  session.close();
  run(["ip", "netns", "delete", netns]);
});

test("applies transactions in one process, and sees the changes of other programs", async () => {
  const { started } = open();
  expect(await session.tryApply([{ add: table("a") }])).toBe(true);
  nft("add set inet a s { type ipv4_addr; }");
  expect(await session.tryApply("add element inet a s { 10.0.0.1 }\nadd chain inet a c\n")).toBe(true);
  expect(nft("list ruleset")).toMatch(/10\.0\.0\.1.*chain c/s);
  expect(started).toHaveLength(1);
});

test.each([
  [[{ add: table("a") }, { delete: table("absent") }]],
  [[{ add: table("a") }, { nonsense: null }]],
  ["add table inet a\nnonsense\n"],
])("applies no part of the refused transaction %j, and goes on", async (commands) => {
  open();
  expect(await session.tryApply(commands)).toBe(false);
  expect(await session.tryApply([{ add: table("b") }])).toBe(true);
  expect(nft("list tables")).toBe("table inet b\n");
});

test("replaces a process that hangs, and ends its process when closed", async () => {
  const clock = new ManualClock();
  vi.spyOn(systemClock, "setTimer").mockImplementation(clock.setTimer.bind(clock));
  const { started, ended } = open({ timeoutMs: 2000 });
  expect(await session.tryApply([{ add: table("a") }])).toBe(true);
  for (const [pid] of started) freeze(pid);
  const hanging = session.tryApply([{ add: table("b") }]);
  await clock.advance(2000);
  expect(await hanging).toBe(false);
  expect(await session.tryApply([{ add: table("c") }])).toBe(true);
  session.close();
  await waitFor("both processes to end", () => ended.length === 2);
});

test.each(["false", "no-such-nft"])(
  "declines with the program %s, and does not keep starting it",
  async (program) => {
    const { started } = open({ program });
    for (let i = 0; i < 3; i++) expect(await session.tryApply([{ add: table("a") }])).toBe(false);
    expect(started.length).toBeLessThan(2);
  },
);
