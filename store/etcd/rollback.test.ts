/** An etcd that is restored in place from a backup keeps its cluster id, but is another store. */
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { put, text, write } from "../../test/contract/store-subject.ts";
import { waitFor } from "../../test/lab/command.ts";
import { EtcdCluster } from "../../test/lab/etcd-cluster.ts";
import type { EtcdStore } from "./etcd-store.ts";
import { Member } from "./member.ts";

let etcd: EtcdCluster;
const open: EtcdStore[] = [];

const evidence: string[] = [];

afterEach(async () => {
  evidence.length = 0;
  for (const store of open.splice(0)) await store.close();
  await etcd?.dispose();
});

/** Opens a store whose mark names the server that gave the store its new id. */
async function openStore(name: string, onClosed = () => {}, isKnown = false): Promise<EtcdStore> {
  const marks = () => [{ key: "mark", value: Buffer.from(name) }];
  const onEvidence = (text: string) => evidence.push(text);
  const store = await etcd.open("heddle/", { rollback: { marks, onClosed, isKnown, onEvidence } });
  open.push(store);
  return store;
}

async function values(store: EtcdStore): Promise<Record<string, string | undefined>> {
  const { items } = await store.range("");
  return Object.fromEntries(items.map((item) => [item.key, text(item)]));
}

test("one outdated answer of a member is read again, and is not taken for a restore", async () => {
  etcd = await EtcdCluster.start({ size: 1 });
  const store = await openStore("only");
  await write(store, put("k", "1"));
  const unary = vi.spyOn(Member.prototype, "unary");
  onTestFinished(() => unary.mockRestore());
  await values(store);
  const outdated = await unary.mock.results[0]?.value;
  await write(store, put("k", "2"));
  unary.mockResolvedValueOnce(outdated);
  expect(await values(store)).toEqual({ k: "2" });
});

describe("etcd restored from a backup in place", () => {
  test("closes a store that was open; opened again it is another store and has the marks", async () => {
    etcd = await EtcdCluster.start({ size: 1 });
    const closed: string[] = [];
    const first = await openStore("first", () => closed.push("first"));
    const second = await openStore("second", () => closed.push("second"));
    await write(first, put("k", "backup"));
    const file = etcd.saveSnapshot();
    for (const value of ["1", "2", "3"]) await write(first, put("k", value));
    await etcd.restoreInPlace(file);
    await waitFor("both stores to notice", () => closed.length === 2 || undefined);
    for (const store of [first, second]) {
      await expect(store.range("")).rejects.toMatchObject({ code: "STORE_UNAVAILABLE" });
      await expect(write(store, put("k", "lost"))).rejects.toMatchObject({ code: "STORE_UNAVAILABLE" });
    }
    const again = await openStore("again");
    expect(again.id).not.toBe(first.id);
    expect(await values(again)).toEqual({ k: "backup", mark: expect.stringMatching(/first|second/) });
    expect((await openStore("later")).id).toBe(again.id);
  });

  test("is another store when no server ran meanwhile, since the terms of etcd's leaders start again at 1", async () => {
    etcd = await EtcdCluster.start({ size: 1 });
    // Each start of a single member causes an election.
    for (let start = 0; start < 2; start++) {
      await etcd.kill(0);
      etcd.startMember(0);
      await etcd.healthy();
    }
    const before = await openStore("before");
    await write(before, put("k", "backup"));
    await before.close();
    await etcd.restoreInPlace(etcd.saveSnapshot());
    const after = await openStore("after");
    expect(after.id).not.toBe(before.id);
    expect(await values(after)).toEqual({ k: "backup", mark: "after" });
    expect(evidence).toEqual([expect.stringMatching(/^the term \d+ has become \d+$/)]);
  });

  test("is another store when the caller that opens it says so", async () => {
    etcd = await EtcdCluster.start({ size: 1 });
    const before = await openStore("before");
    const after = await openStore("after", undefined, true);
    expect(after.id).not.toBe(before.id);
  });

  test("is not assumed after restarts of members and a change of the leader", async () => {
    etcd = await EtcdCluster.start();
    const closed: string[] = [];
    const store = await openStore("store", () => closed.push("store"));
    for (let round = 0; round < 3; round++) {
      await write(store, put("k", `${round}`));
      const leader = etcd.leader();
      await etcd.kill(leader);
      await waitFor("another leader", () => write(store, put("k", "again")).catch(() => undefined));
      etcd.startMember(leader);
      await etcd.healthy(leader);
    }
    expect(closed).toEqual([]);
    expect((await openStore("later")).id).toBe(store.id);
  });
});

describe("etcd restarted with --force-new-cluster", () => {
  test("is another store, also for a process that missed no revision", async () => {
    etcd = await EtcdCluster.start();
    const closed: string[] = [];
    const running = await openStore("running", () => closed.push("running"));
    const stopped = await etcd.open("other/");
    await stopped.close();
    // A read at the survivor makes it apply everything.
    await etcd.healthy(0);
    for (const index of [1, 2, 0]) await etcd.kill(index);
    etcd.startMember(0, "--force-new-cluster");
    await etcd.healthy();
    await waitFor("the open store to notice", () => closed.length === 1);
    expect(evidence[0]).toMatch(/^the voters \w+,\w+,\w+ have become \w+ at once$/);
    const again = await openStore("again");
    expect(again.id).not.toBe(running.id);
    expect(await values(again)).toEqual({ mark: "running" });
    expect((await openStore("later")).id).toBe(again.id);
    open.push(await etcd.open("other/"));
    expect(open.at(-1)?.id).not.toBe(stopped.id);
  });
});
