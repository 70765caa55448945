import { expect, onTestFinished, test, vi } from "vitest";
import { controlServerLimits, type ReceivedReport } from "../../../control/index.ts";
import { TestFabric } from "../../../test/control/fabric.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { reportLimits } from "../../process/limits.ts";
import type { ConnectionHooks } from "./hooks.ts";
import { NodeReporter } from "./node-reporter.ts";

async function start(...parts: ConnectionHooks[]) {
  const fabric = new TestFabric();
  onTestFinished(() => fabric.close());
  const received: ReceivedReport[] = [];
  const { address, server } = await fabric.server({ onReport: (report) => received.push(report) });
  const { client } = fabric.agent([address]);
  const clock = new ManualClock();
  const log = { error: vi.fn() };
  const reporter = new NodeReporter({ client, parts, clock, log });
  reporter.start();
  const reports = () => received.map(({ json }) => JSON.parse(json));
  return { server, client, clock, log, reporter, reports };
}

test("the shares reach the server after the welcome, after a change, and in each new session", async () => {
  let used = 1;
  const { client, clock, reporter, reports } = await start({ report: () => ({ used }) }, {});
  await vi.waitFor(() => expect(reports()).toEqual([{ used: 1 }]));
  await clock.advance(3 * reportLimits.reportEveryMs);
  for (used of [2, 3]) reporter.changed();
  await clock.advance(reportLimits.reportDelayMs);
  await vi.waitFor(() => expect(reports()).toEqual([{ used: 1 }, { used: 3 }]));
  client.rejoin();
  await vi.waitFor(() => expect(reports()).toEqual([{ used: 1 }, { used: 3 }, { used: 3 }]), 10_000);
});

test("a share that throws or is too large is left out and logged once", async () => {
  const broken = () => {
    throw new Error("broken");
  };
  const large = "x".repeat(controlServerLimits.reportMaxBytes);
  const { clock, log, reports } = await start({ report: broken }, { report: () => ({ large, small: 1 }) });
  await clock.advance(2 * reportLimits.reportEveryMs);
  await vi.waitFor(() => expect(reports()).toEqual([{ small: 1 }]));
  expect(log.error).toHaveBeenCalledOnce();
});

test("the server ignores a report beyond the limit, and sends its own to every agent", async () => {
  const { server, client, reports } = await start();
  await vi.waitFor(() => expect(reports()).toEqual([{}]));
  client.report(JSON.stringify("x".repeat(controlServerLimits.reportMaxBytes)));
  client.report("1");
  await vi.waitFor(() => expect(reports()).toEqual([{}, 1]));
  server.report('{"servers":[]}');
  await vi.waitFor(() => expect(client.state.serverReport).toBe('{"servers":[]}'));
});
