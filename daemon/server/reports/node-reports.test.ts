/** Reports reach every server of a store, and count only while their session keeps the node alive. */
import { expect, onTestFinished, test, vi } from "vitest";
import * as z from "zod";
import { MemoryStore } from "../../../store/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { reportLimits } from "../../process/limits.ts";
import { NodeReports, type NodeReportsOptions } from "./node-reports.ts";

const shape = z.object({ used: z.int() });

async function twoServers() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  /** The nodes of the catalog, each with the lease that keeps it alive. */
  const leases = new Map<string, string | undefined>();
  const registry = {
    node: (name: string) => (leases.has(name.toLowerCase()) ? { name } : undefined),
    liveness: (name: string) => ({ lease: leases.get(name.toLowerCase()) }),
    contact: () => ({ following: true, lastContactMs: 0 }),
  } as NodeReportsOptions["registry"];
  const open = async () => {
    const reports = await NodeReports.open({ store, registry, clock });
    onTestFinished(() => reports.close());
    return reports;
  };
  const send = (server: NodeReports, node: string, lease: string, used: unknown) => {
    leases.set(node.toLowerCase(), lease);
    server.receive({ node, json: JSON.stringify({ pool: { used } }), liveness: { lease } });
  };
  const write = () => clock.advance(reportLimits.reportWriteMs);
  const stored = async () => (await store.range("reports/")).items.length;
  return { a: await open(), b: await open(), open, store, leases, send, write, stored };
}

test("a report reaches the other server, and one that starts later", async () => {
  const { a, b, open, send, write } = await twoServers();
  send(a, "H1", "lease", 3);
  expect(a.share("h1", "pool", shape)).toEqual({ value: { used: 3 }, isCurrent: true });
  await write();
  await vi.waitFor(() =>
    expect(b.share("H1", "pool", shape)).toEqual({ value: { used: 3 }, isCurrent: true }),
  );
  expect((await open()).share("h1", "pool", shape)?.value).toEqual({ used: 3 });
});

test("a report is outdated once another session, or none, keeps the node alive", async () => {
  const { a, b, leases, send, write } = await twoServers();
  send(a, "h1", "first", 1);
  await write();
  for (const lease of ["of another session", undefined]) {
    leases.set("h1", lease);
    for (const server of [a, b])
      await vi.waitFor(() => expect(server.share("h1", "pool", shape)?.isCurrent).toBe(false));
  }
});

test("a server whose session was replaced neither shows nor writes its old report", async () => {
  const { a, b, send, write } = await twoServers();
  send(a, "h1", "first", 1);
  send(b, "h1", "second", 2);
  await write();
  await write();
  for (const server of [a, b])
    await vi.waitFor(() =>
      expect(server.share("h1", "pool", shape)).toEqual({ value: { used: 2 }, isCurrent: true }),
    );
});

test("writes are bounded per interval, reach every node in turn, and end when nothing changes", async () => {
  const { a, store, send, write, stored } = await twoServers();
  using txn = vi.spyOn(store, "txn");
  const perInterval = reportLimits.reportTxnsMax * reportLimits.reportsPerTxnMax;
  for (const round of [1, 2]) {
    for (let node = 0; node < 2 * perInterval; node++) send(a, `h${node}`, "lease", round);
    await write();
    await vi.waitFor(async () => expect(await stored()).toBe(round * perInterval));
  }
  for (let round = 0; round < 5; round++) await write();
  expect(txn).toHaveBeenCalledTimes(3 * reportLimits.reportTxnsMax);
});

test("the report of a removed node is deleted", async () => {
  const { a, leases, send, write, stored } = await twoServers();
  send(a, "h1", "lease", 1);
  await write();
  expect(await stored()).toBe(1);
  leases.delete("h1");
  await write();
  expect([await stored(), a.share("h1", "pool", shape)]).toEqual([0, undefined]);
});

test.each(["{", "null", '{"pool":{"used":"many"}}', "{}"])("%s has no share", async (json) => {
  const { a, leases } = await twoServers();
  leases.set("h1", "lease");
  a.receive({ node: "h1", json, liveness: { lease: "lease" } });
  expect(a.share("h1", "pool", shape)).toBeUndefined();
});
