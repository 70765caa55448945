import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import { waitFor } from "../../test/lab/command.ts";
import { EtcdCluster } from "../../test/lab/etcd-cluster.ts";
import { defaultStoreLimits } from "../core/limits.ts";
import { WatchHub } from "../core/watch-hub.ts";
import type { WatchBatch } from "../store.ts";
import { Cluster, type ClusterOptions } from "./cluster.ts";
import { Keyspace } from "./keyspace.ts";
import { etcdLimits } from "./limits.ts";
import { WatchFeed } from "./watch-feed.ts";

let etcd: EtcdCluster;

beforeAll(async () => {
  etcd = await EtcdCluster.start({ size: 1 });
});
afterAll(() => etcd?.dispose());

function put(key: string, value: string): number {
  const fields = etcd.ctl(["put", key, value, "--write-out=fields"]);
  return Number(/"Revision" : (\d+)/.exec(fields)?.[1]);
}

async function fed(
  from: number,
  currentRevision: () => Promise<number>,
  options: Partial<ClusterOptions> = {},
) {
  const { limits = etcdLimits } = options;
  const clock = systemClock;
  const cluster = new Cluster({
    addresses: etcd.addresses,
    storeKey: new Keyspace("feed/").storeKey,
    clock,
    limits,
    pendingMax: 10,
    ...options,
  });
  const hub = new WatchHub(defaultStoreLimits, from - 1, false);
  const space = new Keyspace("feed/");
  const feed = new WatchFeed(
    {
      cluster,
      space,
      hub,
      clock,
      limits,
      currentRevision,
      onMarker: () => undefined,
      onRecord: () => undefined,
    },
    from,
  );
  const close = async () => {
    hub.close();
    await feed.close();
    await cluster.close();
  };
  return { hub, cluster, feed, close };
}

async function next(source: AsyncIterable<WatchBatch>): Promise<WatchBatch | undefined> {
  for await (const batch of source) return batch;
  return undefined;
}

const forever = new AbortController().signal;

test("reports a gap caused by etcd's compaction to readers, and delivers the events after it", async () => {
  const first = put("feed/data/k", "1");
  put("feed/data/k", "2");
  const last = put("feed/data/k", "3");
  etcd.ctl(["compact", `${last}`]);
  const { hub, close } = await fed(first, async () => last);
  await expect(next(hub.watch("", first, forever))).rejects.toMatchObject({ code: "STORE_COMPACTED" });
  const seen = next(hub.watch("", last + 1, forever));
  const revision = put("feed/data/k", "4");
  expect(await seen).toMatchObject({ revision, events: [{ kind: "put", created: false }] });
  await close();
});

test("divides a large response into its revisions", async () => {
  const from = put("feed/data/k", "5") + 1;
  const value = "x".repeat(100 * 1024);
  const revisions = Array.from({ length: 40 }, (_, index) => put(`feed/data/${index}`, value));
  const { hub, close } = await fed(from, async () => 0);
  await hub.until(revisions.at(-1) ?? 0);
  const seen: number[] = [];
  for await (const { revision, events } of hub.watch("", from, forever)) {
    expect(events).toHaveLength(1);
    if (seen.push(revision) === 40) break;
  }
  expect(seen).toEqual(revisions);
  await close();
});

test("reports a gap instead of changes that exceed its limit, and delivers the events after it", async () => {
  const large = put("feed/data/k", "x".repeat(20_000));
  const limits = { ...etcdLimits, watchBytesMax: 10_000 };
  const { hub, close } = await fed(large, async () => large, { limits });
  await expect(next(hub.watch("", large, forever))).rejects.toMatchObject({ code: "STORE_COMPACTED" });
  const revision = put("feed/data/k", "small");
  expect(await next(hub.watch("", large + 1, forever))).toMatchObject({ revision });
  await close();
});

test("ignores keys of other programs below the prefix", async () => {
  const { hub, close } = await fed(put("feed/data/k", "5") + 1, async () => 0);
  put("feed/stranger", "x");
  const revision = put("feed/data/k", "6");
  expect(await next(hub.watch("", revision, forever))).toMatchObject({ revision });
  await close();
});

/** Returns a further address of the member, which passes data only while it is open, and cuts a connection after `bytesMax`. */
async function gate(isOpen: boolean, bytesMax = Number.POSITIVE_INFINITY) {
  const [host, port] = (etcd.addresses[0] ?? "").split(":");
  const clients: Socket[] = [];
  const server = createServer((client) => {
    clients.push(client);
    const member = connect({ host, port: Number(port) });
    for (const [from, to] of [
      [client, member],
      [member, client],
    ] as const)
      from
        .on("data", (data) => state.isOpen && to.write(data))
        .on("error", () => undefined)
        .on("close", () => to.destroy());
    member.on("data", () => member.bytesRead > bytesMax && client.end() && member.destroy());
    if (!state.isOpen) client.destroy();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  const state = { isOpen, clients, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
  return state;
}

test("reports a gap when two watches are lost before the same revision", async () => {
  const value = "x".repeat(100 * 1024);
  const revisions = Array.from({ length: 5 }, () => put("feed/data/k", value));
  const [first = 0, last = 0] = [revisions[0], revisions.at(-1)];
  const narrow = await gate(true, value.length);
  const { hub, close } = await fed(first, async () => last, { addresses: [narrow.address] });
  await waitFor("the feed to give up", () => hub.reached === last);
  await expect(next(hub.watch("", first, forever))).rejects.toMatchObject({ code: "STORE_COMPACTED" });
  const revision = put("feed/data/k", "small");
  expect(await waitFor("an event", () => next(hub.watch("", last + 1, forever)))).toMatchObject({ revision });
  await close();
});

test("keeps the history when a reader suspects a watch that has just replaced a lost one", async () => {
  const way = await gate(true);
  const limits = { ...etcdLimits, suspectAfterMs: 0 };
  let missed = 0;
  const from = put("feed/data/k", "5") + 1;
  const { hub, feed, close } = await fed(from, async () => missed, { addresses: [way.address], limits });
  await hub.until(put("feed/data/k", "6"));
  const resume = hub.resume.bind(hub);
  vi.spyOn(hub, "resume").mockImplementationOnce(() => {
    resume();
    feed.suspect();
  });
  for (const client of way.clients) client.destroy();
  missed = put("feed/data/k", "7");
  await waitFor("the feed to catch up", () => hub.reached === missed);
  expect(await next(hub.watch("", missed, forever))).toMatchObject({ revision: missed });
  await close();
});

test("returns to the server's own member, so that the loss of another one delays no event", async () => {
  const own = await gate(false);
  const other = await gate(true);
  const never = 3600_000;
  const { hub, cluster, close } = await fed(put("feed/data/k", "5") + 1, async () => 0, {
    addresses: [own.address, other.address],
    followAddresses: () => () => undefined,
    limits: { ...etcdLimits, returnAfterMs: 0, silenceMaxMs: never, pingWaitMs: never },
  });
  await hub.until(put("feed/data/k", "6"));
  own.isOpen = true;
  await waitFor("the calls to return", () =>
    cluster.onSomeMember("call", 5000, async () => true).then(() => cluster.home),
  );
  await hub.until(put("feed/data/k", "7"));
  other.isOpen = false;
  const revision = put("feed/data/k", "8");
  expect(await next(hub.watch("", revision, forever))).toMatchObject({ revision });
  await close();
});

test("resumes when the member has restarted and rejects its old token", async () => {
  etcd.ctl(["user", "add", "root:secret"]);
  etcd.ctl(["auth", "enable"]);
  const root = ["--user=root:secret"];
  const revisionOf = (fields: string) => Number(/"Revision" : (\d+)/.exec(fields)?.[1]);
  const write = (value: string) =>
    revisionOf(etcd.ctl([...root, "put", "feed/data/k", value, "--write-out=fields"]));
  const from = write("7") + 1;
  const { hub, close } = await fed(from, async () => 0, { user: { name: "root", password: "secret" } });
  // The command blocks this thread, on a busy machine for longer than the first attempt to connect may take.
  const before = write("8");
  await waitFor("the watch to begin", () => hub.until(before).then(() => true));
  await etcd.kill(0);
  etcd.startMember(0);
  // Only the watch can request a new token here.
  const revision = await waitFor("etcd to be back", () => write("9"));
  await waitFor("the watch to bring it", () => hub.until(revision).then(() => true));
  etcd.ctl([...root, "auth", "disable"]);
  await close();
});
