import { expect, test, vi } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { leaveAtStop } from "./at-stop.ts";

const log = { info: () => undefined };
const stop = "211 heddle-agent.service stop running\n";

test.each([
  ["the machine powers off", `${stop}140 poweroff.target      start waiting\n`, [{ force: true }]],
  ["the machine halts", `140 halt.target start waiting\n${stop}`, [{ force: true }]],
  ["the machine reboots", `${stop}140 reboot.target start waiting\n`, []],
  ["the unit restarts", "211 heddle-agent.service restart running\n", []],
  ["the agent runs without systemd", undefined, [{ force: false }]],
])("leaveAtStop() when %s", async (_, jobs, requests) => {
  const leave = vi.fn(async () => undefined);
  await leaveAtStop({ leave, jobs: async () => jobs, clock: new ManualClock(), log });
  expect(leave.mock.calls.flat()).toEqual(requests);
});

test("leaveAtStop() ends although the departure is refused or hangs", async () => {
  const clock = new ManualClock();
  const leaves = [() => Promise.reject(new Error("containers are attached")), () => new Promise(() => {})];
  const stops = Promise.all(
    leaves.map((leave) => leaveAtStop({ leave, jobs: async () => undefined, clock, log })),
  );
  await clock.advance(6000);
  await expect(stops).resolves.toHaveLength(2);
});

test("leaveAtStop() leaves after a slow answer of systemd, and ends within the same time", async () => {
  const clock = new ManualClock();
  const leave = vi.fn(() => new Promise(() => {}));
  const jobs = () =>
    new Promise<string>((resolve) => clock.setTimer(3000, () => resolve("140 halt.target start waiting\n")));
  const stopping = leaveAtStop({ leave, jobs, clock, log });
  await clock.advance(6000);
  await stopping;
  expect(leave).toHaveBeenCalledOnce();
});

test("leaveAtStop() stays and says so when systemd does not answer", async () => {
  const leave = vi.fn();
  const info = vi.fn();
  const jobs = () => Promise.reject(new Error("timed out"));
  await leaveAtStop({ leave, jobs, clock: new ManualClock(), log: { info } });
  expect(leave).not.toHaveBeenCalled();
  expect(info).toHaveBeenCalledWith(expect.anything(), expect.stringContaining("stays in the fabric"));
});
