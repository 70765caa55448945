import { expect, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { ReportSender, reportPace } from "./report-sender.ts";

function fabricOf(count: number) {
  const clock = new ManualClock();
  const agents = Array.from({ length: count }, () => {
    const got: string[] = [];
    return { got, report: (frame: Uint8Array) => got.push(Buffer.from(frame).toString().slice(-1)) };
  });
  return { clock, agents, sender: new ReportSender(() => agents, clock) };
}

test("a small fabric gets each changed report at once", () => {
  const { agents, sender } = fabricOf(reportPace.agents);
  for (const json of ["1", "1", "2"]) sender.update(json);
  for (const { got } of agents) expect(got).toEqual(["1", "2"]);
});

test("a large fabric gets it in slices, and a report that keeps changing starves no agent", async () => {
  const { clock, agents, sender } = fabricOf(3 * reportPace.agents);
  const served = () => agents.filter(({ got }) => got.length > 0).length;
  for (const slices of [1, 2, 3]) {
    if (slices > 1) await clock.advance(reportPace.everyMs);
    sender.update(`${slices}`);
    expect(served()).toBe(slices * reportPace.agents);
  }
  await clock.advance(3 * reportPace.everyMs);
  expect(new Set(agents.map(({ got }) => got.at(-1)))).toEqual(new Set(["3"]));
});
