/**
 * Tests the conversion of nftables notifications to topics, with messages captured from Linux and with
 * arbitrary bytes.
 */
import { execFileSync } from "node:child_process";
import * as fc from "fast-check";
import { describe, expect, test, vi } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import { requireSandbox } from "../../test/world.ts";
import { netfilterProtocol } from "../conntrack/flows.ts";
import { EventFeed } from "../event-feed.ts";
import { withinNetns, withNetns } from "../libc/netns.ts";
import { echoMs, RecentRuns } from "../nft/recent-runs.ts";
import { NetlinkSocket, openChannel } from "./netlink-socket.ts";
import { nftSource, topicOf } from "./nft-notifications.ts";
import { readGeneration } from "./nft-queries.ts";
import { openKernel } from "./open-kernel.ts";

const newTable = 0x0a00;
const newGeneration = 0x0a0f;

describe("topicOf()", () => {
  test("returns the table with its family, and nothing for a generation or another subsystem", () => {
    const body = Buffer.from("010000000b000100686564646c650000", "hex");
    expect(topicOf({ type: newTable, body })).toBe("nft inet heddle");
    expect(topicOf({ type: newGeneration, body })).toBeUndefined();
    expect(topicOf({ type: 0x0100, body })).toBeUndefined();
    body.writeUInt8(10, 0);
    expect(topicOf({ type: newTable, body })).toBe("nft ip6 heddle");
  });

  test("returns a result or a FabricError for any bytes", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) => {
        try {
          topicOf({ type: newTable, body: Buffer.from(bytes) });
        } catch (error) {
          expect(isFabricError(error, "KERNEL_BAD_MESSAGE")).toBe(true);
        }
      }),
    );
  });
});

test("a transaction wakes the reader of a table once, however far apart its messages arrive", () => {
  const feed = new EventFeed([], systemClock);
  const change = vi.spyOn(feed, "change");
  let committed = 0;
  const source = nftSource(["nft inet heddle"], feed, new RecentRuns(systemClock), () => committed);
  const receive = (type: number) => {
    const body = Buffer.from("010000000b000100686564646c650000", "hex");
    body.writeUInt16BE(committed, 2);
    source?.onMessage({ type, flags: 0, sequence: 0, port: 1, body });
  };
  committed = 1;
  for (const type of [newTable, newTable, newGeneration]) receive(type);
  expect(change).toHaveBeenCalledTimes(1);
  // The rest of this transaction is lost.
  committed = 2;
  receive(newTable);
  source?.lost();
  expect(change).toHaveBeenCalledTimes(2);
  // So is a further one.
  committed = 3;
  receive(newTable);
  committed = 4;
  source?.lost();
  expect(change).toHaveBeenCalledTimes(4);
});

test("the tables of one name wake their reader together, in whatever families they are", () => {
  const feed = new EventFeed([], systemClock);
  const change = vi.spyOn(feed, "change");
  const topics = ["nft inet heddle", "nft bridge heddle", "nft inet other"] as const;
  const source = nftSource(topics, feed, new RecentRuns(systemClock), () => 0);
  const receive = (family: string) => {
    const body = Buffer.from(`${family}0000000b000100686564646c650000`, "hex");
    source?.onMessage({ type: newTable, flags: 0, sequence: 0, port: 1, body });
  };
  const inet = "01";
  const bridge = "07";
  receive(inet);
  expect(change.mock.calls).toEqual([["nft inet heddle"], ["nft bridge heddle"]]);
  receive(bridge);
  expect(change).toHaveBeenCalledTimes(2);
});

test("lost notifications wake a reader only if a transaction of another program was among them", () => {
  requireSandbox();
  execFileSync("ip", ["netns", "add", "nf2"]);
  const commit = (name: string) =>
    execFileSync("ip", ["netns", "exec", "nf2", "nft", `add table inet ${name}`]);
  const socket = withNetns("/run/netns/nf2", (fd) =>
    withinNetns(fd, () => new NetlinkSocket(openChannel(netfilterProtocol))),
  );
  const feed = new EventFeed([], systemClock);
  const change = vi.spyOn(feed, "change");
  const source = nftSource(["nft inet heddle"], feed, new RecentRuns(systemClock), () =>
    readGeneration(() => socket),
  );
  commit("received");
  source?.onMessage({ type: newGeneration, flags: 0, sequence: 0, port: 1, body: Buffer.alloc(4) });
  source?.lost();
  expect(change).not.toHaveBeenCalled();
  commit("missed");
  source?.lost();
  expect(change).toHaveBeenCalledOnce();
  socket.close();
  execFileSync("ip", ["netns", "del", "nf2"]);
});

test("a process that stalls does not take its own changes for those of another program", async () => {
  requireSandbox();
  execFileSync("ip", ["netns", "add", "nf3"]);
  const kernel = openKernel({ netns: "/run/netns/nf3" });
  const stop = new AbortController();
  const seen: string[] = [];
  const reading = (async () => {
    for await (const event of kernel.events(["nft inet heddle", "nft inet other"], stop.signal))
      if (event.kind === "changed") seen.push(...event.topics);
  })();
  const stall = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  const rules = "add rule inet heddle c counter\n".repeat(100);
  const applying = kernel.nftApply(`add table inet heddle\nadd chain inet heddle c\n${rules}`);
  // The process ends before its notifications are read.
  stall(300);
  await applying;
  stall(echoMs + 100);
  execFileSync("ip", ["netns", "exec", "nf3", "nft", "add table inet other"]);
  await expect.poll(() => seen).toEqual(["nft inet other"]);
  stop.abort();
  await reading;
  kernel.close();
  execFileSync("ip", ["netns", "del", "nf3"]);
});

test("a flood of other changes wakes no reader, or once per second if notifications were lost", async () => {
  requireSandbox();
  execFileSync("ip", ["netns", "add", "nf1"]);
  const kernel = openKernel({ netns: "/run/netns/nf1" });
  const stop = new AbortController();
  const seen: string[] = [];
  const reading = (async () => {
    for await (const event of kernel.events(["nft inet heddle"], stop.signal)) seen.push(event.kind);
  })();
  const nft = (text: string) =>
    execFileSync("ip", ["netns", "exec", "nf1", "nft", "-f", "-"], { input: text });
  const elements = Array.from({ length: 60_000 }, (_, i) => `10.${i >> 16}.${(i >> 8) & 255}.${i & 255}`);
  // Synchronous, so that the event loop reads nothing meanwhile.
  nft(`add table inet other; add set inet other s { type ipv4_addr; elements = { ${elements.join(",")} }; }`);
  await expect.poll(() => seen).toEqual(["changed"]);
  for (let i = 0; i < 20; i++) nft(`add element inet other s { 10.255.0.${i} }`);
  nft("add table inet heddle");
  await expect.poll(() => seen).toEqual(["changed", "changed"]);
  stop.abort();
  await reading;
  kernel.close();
  execFileSync("ip", ["netns", "del", "nf1"]);
});
