import { expect, test } from "vitest";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { worded } from "../../../test/fixtures/worded.ts";
import { ServerClocks } from "./server-clocks.ts";

const hourMs = 3600_000;

/** Each server has its own copy of the records, which follows the store unless it is `isCutOff`. */
function fabric(aheadMs: readonly number[]) {
  const stored = new Map<string, string>();
  let writes = 0;
  const servers = aheadMs.map((ms, at) => {
    const clock = new ManualClock(1_700_000_000_000 + ms);
    const mirror = {
      records: new Map<string, string>(),
      async write(changes: ReadonlyMap<string, string | undefined>) {
        writes++;
        for (const records of [stored, mirror.records])
          for (const [id, text] of changes)
            if (text === undefined) records.delete(id);
            else records.set(id, text);
      },
    };
    const name = `s${at + 1}`;
    return {
      id: name,
      name,
      startedAtMs: at,
      clock,
      mirror,
      clocks: new ServerClocks(mirror, clock),
      isCutOff: false,
    };
  });
  /** Returns every problem that any server has shown meanwhile. */
  const run = async (seconds: number) => {
    const shown = new Map<string, string>();
    for (let at = 0; at < seconds; at += 2)
      for (const server of servers) {
        await server.clock.advance(2000);
        if (!server.isCutOff) server.mirror.records = new Map(stored);
        await server.clocks.update(server, servers);
        for (const { summary, fix } of server.clocks.problems.map(worded)) shown.set(summary, fix);
      }
    return [...shown].map(([summary, fix]) => ({ summary, fix }));
  };
  return { servers, stored, run, writes: () => writes };
}

test.each([
  [hourMs, "60 min ahead of"],
  [-hourMs, "60 min behind"],
])("the server that is off by %i ms names itself, until its clock is set", async (offMs, words) => {
  const { servers, run } = fabric([0, offMs, 0]);
  const problems = await run(20);
  expect(problems).toEqual([
    {
      summary: expect.stringContaining(`the clock of server s2 is ${words} that of servers s1`),
      fix: expect.stringContaining("set the clock of server s2"),
    },
  ]);
  servers.find(({ name }) => problems[0]?.fix.includes(name))?.clock.jumpWall(-offMs);
  await run(6);
  expect(await run(20)).toEqual([]);
});

test("of two servers, the one whose clock was moved is wrong; otherwise both must be compared", async () => {
  const { servers, run } = fabric([0, 0]);
  await run(6);
  servers[1]?.clock.jumpWall(-hourMs);
  expect(await run(20)).toMatchObject([{ fix: expect.stringContaining("set the clock of server s2") }]);
  const both = { fix: expect.stringContaining("on both machines") };
  expect(await fabric([0, hourMs]).run(20)).toMatchObject([both, both]);
});

test("records that arrive half an hour late raise no alarm", async () => {
  const { servers, run } = fabric([0, 20_000, -20_000]);
  for (const isCutOff of [false, true, false]) {
    for (const server of servers.slice(1)) server.isCutOff = isCutOff;
    expect(await run(isCutOff ? 1800 : 30)).toEqual([]);
  }
});

test.each([hourMs, -hourMs])("clocks that are all set by %i ms raise no alarm", async (ms) => {
  const { servers, run } = fabric([0, 0, 0]);
  for (const { clock } of servers) {
    expect(await run(2)).toEqual([]);
    clock.jumpWall(ms);
  }
  expect(await run(60)).toEqual([]);
});

test("servers write their time every ten minutes, and delete the record of one that has stopped", async () => {
  const { servers, stored, run, writes } = fabric([0, 0, 0]);
  await run(10);
  const before = writes();
  await run(600);
  expect(writes() - before).toBe(3);
  servers.pop();
  await run(2);
  expect([...stored.keys()].toSorted()).toEqual(["s1", "s2"]);
});
