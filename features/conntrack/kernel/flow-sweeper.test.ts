/** When sweeps run, and who waits for them. stale-flow.test.ts has the verdicts. */
import { expect, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { Flow, FlowDeletion, FlowFilter } from "../../../kernel/index.ts";
import type { NodeDesired } from "../../../overlay/desired.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { FlowSweeper, flowLimits } from "./flow-sweeper.ts";

const first = parseIp("10.1.0.2");
const second = parseIp("10.1.0.3");
const peer = parseIp("10.1.9.9");

/** A started sweeper whose table has one flow of each container. */
async function node() {
  const clock = new ManualClock();
  const table = {
    flows: [first, second].map(
      (ip): Flow => ({
        protocol: "tcp",
        original: { source: ip, sourcePort: 7, destination: peer, destinationPort: 80 },
        reply: { source: peer, sourcePort: 80, destination: ip, destinationPort: 7 },
        isReplied: true,
        isAssured: true,
      }),
    ),
    searches: [] as (readonly FlowFilter[] | undefined)[],
    durationMs: 0,
    /** The part of that time in which the sweep has a core. */
    cpuShare: 1,
    cpuMs: 0,
    isBroken: false,
  };
  const deleteFlows = async (isStale: (flow: Flow) => boolean, { filters }: FlowDeletion = {}) => {
    table.searches.push(filters);
    if (table.durationMs > 0) await clock.sleep(table.durationMs);
    table.cpuMs += table.durationMs * table.cpuShare;
    if (table.isBroken) throw new FabricError("KERNEL_REFUSED", "list flows: Linux answers EINVAL");
    const { length } = table.flows;
    table.flows = table.flows.filter((flow) => !isStale(flow));
    return length - table.flows.length;
  };
  const kernel = { deleteFlows, addresses: async () => [] };
  const sweeper = new FlowSweeper({ kernel, clock, cpuMs: () => table.cpuMs, isLeased: () => true });
  sweeper.start();
  await clock.advance(0);
  expect(table.searches.splice(0)).toEqual([undefined]);
  return { sweeper, clock, table, clients: () => table.flows.map(({ original }) => original.source) };
}

test("containers that end together share one sweep, which searches only for their addresses", async () => {
  const { sweeper, clock, table, clients } = await node();
  sweeper.end([first]);
  sweeper.end([second]);
  await clock.advance(flowLimits.sweepDelayMs);
  expect(clients()).toEqual([]);
  expect(table.searches).toEqual([
    [first, second].flatMap((ip) => [
      { family: 4, client: ip },
      { family: 4, server: ip },
    ]),
  ]);
});

test("only the attachment of an address that has just ended waits for a sweep", async () => {
  const { sweeper, table, clients } = await node();
  sweeper.end([first]);
  await sweeper.clear([second]);
  expect(table.searches).toEqual([]);
  await sweeper.clear([first]);
  expect(clients()).toEqual([second]);
});

test("a slow sweep is followed by a pause in proportion, however many changes arrive", async () => {
  const { sweeper, clock, table } = await node();
  table.durationMs = 1000;
  const roundMs = table.durationMs * (1 + flowLimits.sweepPauseFactor);
  for (let elapsedMs = 0; elapsedMs < 3 * roundMs; elapsedMs += 100) {
    sweeper.end([first]);
    await clock.advance(100);
  }
  expect(table.searches).toHaveLength(3);
});

test("the time that a sweep waits for a busy host does not lengthen its pause", async () => {
  const { sweeper, clock, table, clients } = await node();
  Object.assign(table, { durationMs: 10_000, cpuShare: 0.1 });
  sweeper.end([first]);
  await clock.advance(flowLimits.sweepDelayMs + table.durationMs);
  table.durationMs = 0;
  sweeper.end([second]);
  await clock.advance(1000 * flowLimits.sweepPauseFactor);
  expect(clients()).toEqual([]);
});

test("the whole table is searched after rules were restored, and at intervals", async () => {
  const { sweeper, clock, table } = await node();
  const desired = { self: {}, networks: [] } as unknown as NodeDesired;
  sweeper.applied(desired, false);
  await clock.advance(0);
  expect(table.searches).toEqual([]);
  sweeper.applied(desired, true);
  await clock.advance(flowLimits.fullSweepMs);
  expect(table.searches).toEqual([undefined, undefined]);
});

test("a failed sweep is reported and repeated, but not for an address that has a new container", async () => {
  const { sweeper, clock, table, clients } = await node();
  table.isBroken = true;
  sweeper.end([first, second]);
  await sweeper.clear([second]);
  expect(sweeper.problem?.code).toBe("KERNEL_REFUSED");
  table.isBroken = false;
  await clock.advance(flowLimits.sweepRetryMs);
  expect(clients()).toEqual([second]);
  expect(sweeper.problem).toBeUndefined();
});

test("stop() serves the collected changes", async () => {
  const { sweeper, clients } = await node();
  sweeper.end([first]);
  await sweeper.stop();
  expect(clients()).toEqual([second]);
});
