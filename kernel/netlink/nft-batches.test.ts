/** Against the real kernel, read back by nft. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, beforeEach, expect, test } from "vitest";
import { run } from "../../test/lab/command.ts";
import { requireSandbox } from "../../test/world.ts";
import type { NetnsPath } from "../objects.ts";
import { NetlinkKernel } from "./netlink-kernel.ts";

requireSandbox();

const netns = "nft-elements";
const set = { family: "inet", table: "a", set: "s" };
const nft = (command: string) => run(["ip", "netns", "exec", netns, "nft", command]);
const element = (number: number, hours: number) => ({
  key: Uint8Array.of(10, 0, number >> 8, number & 255),
  timeoutMs: hours * 3_600_000,
});
let kernel: NetlinkKernel;

beforeEach(() => {
  run(["ip", "netns", "add", netns]);
  nft("table inet a { set s { type ipv4_addr; flags timeout; }; }; table inet b { }");
  kernel = new NetlinkKernel({}, `/run/netns/${netns}` as NetnsPath);
});
afterEach(() => {
  kernel.close();
  run(["ip", "netns", "delete", netns]);
});

test("nftRenewElements() adds elements with their timeouts, and renews those that exist", async () => {
  nft("add element inet a s { 10.0.0.1 timeout 2h expires 5m }");
  await kernel.nftRenewElements(set, [element(1, 2), element(2, 3)]);
  const listed = nft("list set inet a s");
  expect(listed).toMatch(/10\.0\.0\.1 timeout 2h expires (1h5|2h)/);
  expect(listed).toContain("10.0.0.2 timeout 3h");
});

test("nftRenewElements() removes an element without time, which the kernel would keep for ever", async () => {
  await kernel.nftRenewElements(set, [element(1, 1), element(2, 1)]);
  await kernel.nftRenewElements(set, [element(1, 0), element(3, 0)]);
  await kernel.nftRenewElements(set, [element(2, 0), element(4, 1)]);
  expect(nft("list set inet a s").match(/10\.0\.0\.\d/g)).toEqual(["10.0.0.4"]);
});

test("nftRenewElements() reports a refusal, and works afterwards with more elements than fit into one batch", async () => {
  await kernel.nftRenewElements(set, [element(0, 1)]);
  await expect(kernel.nftRenewElements({ ...set, set: "absent" }, [element(1, 1)])).rejects.toThrow(/ENOENT/);
  await kernel.nftRenewElements(
    set,
    Array.from({ length: 3000 }, (_, number) => element(number, 1)),
  );
  expect(nft("list set inet a s").match(/timeout 1h/g)).toHaveLength(3000);
});

test("its changes do not count as those of another program", async () => {
  const stop = new AbortController();
  const events = kernel.events(["nft inet a", "nft inet b"], stop.signal)[Symbol.asyncIterator]();
  const foreign = kernel.countForeignNftChanges();
  await kernel.nftRenewElements(set, [element(1, 1)]);
  expect(kernel.countForeignNftChanges()).toBe(foreign);
  nft("delete table inet b");
  expect((await events.next()).value).toMatchObject({ topics: new Set(["nft inet b"]) });
  stop.abort();
});

test("an own transaction never counts as foreign, not even before its nft has ended", async () => {
  const foreign = kernel.countForeignNftChanges();
  const seen = new Set<number>();
  let isDone = false;
  const applying = kernel.nftApply("add table inet own\n").finally(() => {
    isDone = true;
  });
  for (; !isDone; await nextTurn()) seen.add(kernel.countForeignNftChanges());
  await applying;
  expect([...seen, kernel.countForeignNftChanges()]).toEqual([foreign, foreign]);
});
