import { expect, test } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import type { FabricNetwork } from "../desired.ts";
import { LeaseTimer } from "./lease-timer.ts";

const routed = { backend: "vxlan" } as FabricNetwork;
const bridged = { backend: "bridge" } as FabricNetwork;

function start() {
  const clock = new ManualClock();
  const kernel = { hasTables: true, written: [] as string[] };
  const timer = new LeaseTimer(
    {
      async nftRenewElements({ family, table, set }, [element]) {
        if (!kernel.hasTables) throw new FabricError("KERNEL_REFUSED", "ENOENT");
        kernel.written.push(`${family} ${table} ${set} ${element?.timeoutMs}`);
      },
    },
    clock,
  );
  return { clock, kernel, timer, endMs: clock.monotonicMs() + 5000 };
}

test("a new end of the lease is written once, to each table that has the set", async () => {
  const { kernel, timer, endMs } = start();
  for (const leaseEndMs of [endMs, endMs])
    expect(await timer.follow({ networks: [routed], leaseEndMs })).toEqual([]);
  expect(await timer.catchUp(false)).toEqual([]);
  await timer.follow({ networks: [routed, bridged], leaseEndMs: endMs + 1 });
  expect(kernel.written).toEqual([
    "inet heddle node_lease 5000",
    "inet heddle node_lease 5001",
    "bridge heddle node_lease 5001",
  ]);
});

test("a table that has changed gets the rest of the lease, which is never negative", async () => {
  const { clock, kernel, timer, endMs } = start();
  await timer.follow({ networks: [], leaseEndMs: endMs });
  for (const ms of [2000, 4000]) {
    await clock.advance(ms);
    await timer.catchUp(true);
  }
  expect(kernel.written.map((line) => line.split(" ").at(-1))).toEqual(["5000", "3000", "0"]);
});

test("a failed write is reported, and repeated by the next pass", async () => {
  const { kernel, timer, endMs } = start();
  kernel.hasTables = false;
  const failures = await timer.follow({ networks: [], leaseEndMs: endMs });
  expect(failures).toMatchObject([{ what: expect.stringContaining("inet"), message: "ENOENT" }]);
  kernel.hasTables = true;
  await timer.catchUp(false);
  expect(kernel.written).toEqual(["inet heddle node_lease 5000"]);
});

test("a node without a fence writes nothing", async () => {
  const { kernel, timer, endMs } = start();
  expect(await timer.catchUp(true)).toEqual([]);
  await timer.follow({ networks: [], leaseEndMs: endMs });
  expect(await timer.follow({ networks: [] })).toEqual([]);
  await timer.catchUp(true);
  expect(kernel.written).toHaveLength(1);
});
