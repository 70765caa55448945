/** From the log of the node n1 to the addresses whose flows n2 deletes. */
import { expect, onTestFinished, test } from "vitest";
import { cidrNth, parseCidr, parseIp } from "../../base/addr/index.ts";
import type { ServiceViewItem } from "../../control/index.ts";
import { openStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { ReleaseLog, releaseLimits } from "./release-log.ts";
import { RemoteReleases } from "./remote-releases.ts";

const block = parseCidr("10.1.0.0/24");
const prefixesOf = (node: string) => new Map([[node, [{ network: "shop", cidr: block }]]]);
const first = parseIp("10.1.0.2");
const second = parseIp("10.1.0.3");

async function nodes() {
  const clock = new ManualClock();
  const newJournal = async () => {
    const journal = await openStore("memory", { clock });
    onTestFinished(() => journal.close());
    return journal;
  };
  const journal = await newJournal();
  const open = (own = journal) =>
    ReleaseLog.open({
      node: "n1",
      journal: own,
      clock,
      onChange: () => undefined,
      onFailure: (error) => expect.fail(String(error)),
    });
  const reader = new RemoteReleases("n2");
  reader.logged([], prefixesOf("n1"));
  const items = async (log: ReleaseLog) => {
    await clock.advance(releaseLimits.releasePauseMs);
    return log.records().map((service) => ({ node: { name: "n1" }, service }) as ServiceViewItem);
  };
  const read = async (log: ReleaseLog) => reader.logged(await items(log), prefixesOf("n1"));
  return { log: await open(), open, newJournal, reader, items, read };
}

test("each released address is read once, with a mark if a container has it again", async () => {
  const { log, read } = await nodes();
  log.released([first]);
  expect(await read(log)).toEqual([{ cidr: "10.1.0.2/32", isReused: false }]);
  log.released([second]);
  log.taken([first, second]);
  expect(await read(log)).toEqual([{ cidr: "10.1.0.3/32", isReused: true }]);
  expect(await read(log)).toEqual([]);
});

test("a restart of the writer loses no entry and repeats none", async () => {
  const { log, open, read } = await nodes();
  log.released([first]);
  await read(log);
  log.released([second]);
  await log.close();
  expect(await read(await open())).toMatchObject([{ cidr: "10.1.0.3/32" }]);
});

test("all addresses of the node count as released if entries were missed, or if it lost its journal", async () => {
  const { log, open, newJournal, read } = await nodes();
  log.released(Array.from({ length: releaseLimits.releasesMax + 1 }, (_, i) => cidrNth(block, i + 1)));
  expect(await read(log)).toEqual([{ cidr: block, isReused: true }]);
  const fresh = await open(await newJournal());
  fresh.released([first]);
  expect(await read(fresh)).toEqual([{ cidr: block, isReused: true }]);
});

test("the first content, an older record, a client's record and another node's address end nothing", async () => {
  const { log, reader, items, read } = await nodes();
  log.released([first]);
  const older = await items(log);
  expect(new RemoteReleases("n2").logged(older, prefixesOf("n1"))).toEqual([]);
  const planted = older.map((item) => ({ ...item, service: { ...item.service, kind: "" } }));
  expect(reader.logged(planted, prefixesOf("n1"))).toEqual([]);
  await read(log);
  log.released([parseIp("10.1.9.9")]);
  expect(await read(log)).toEqual([]);
  expect(reader.logged(older, prefixesOf("n1"))).toEqual([]);
});

test("a block has ended when another node claims it, and not when its claim returns", () => {
  const reader = new RemoteReleases("n2");
  for (const plan of [prefixesOf("n1"), new Map(), prefixesOf("n1"), new Map()])
    expect(reader.claimed(plan)).toEqual([]);
  expect(reader.claimed(prefixesOf("n3"))).toEqual([{ cidr: block, isReused: true }]);
});
