import { describe, expect, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { firstReached } from "./first-reached.ts";

/** Servers that respond after the given milliseconds, refuse after them (negative values), or stay silent (undefined). */
function fixture(answersMs: Readonly<Record<string, number | undefined>>) {
  const clock = new ManualClock();
  const ending = new AbortController();
  const events: string[] = [];
  const say = (event: string) => void events.push(`${clock.monotonicMs()} ${event}`);
  const begin = async (server: string) => {
    const afterMs = answersMs[server];
    say(`begin ${server}`);
    return {
      reach: () =>
        new Promise<void>((resolve, reject) => {
          if (afterMs === undefined) return;
          const end = afterMs < 0 ? () => reject(new Error("refused")) : resolve;
          clock.setTimer(Math.abs(afterMs), end);
        }),
      close: async () => say(`close ${server}`),
    };
  };
  const found = firstReached(Object.keys(answersMs), {
    begin,
    clock,
    random: () => 0,
    limits: { hedgeMs: 200 },
    signal: ending.signal,
    failed: (server) => say(`failed ${server}`),
  });
  return { clock, ending, events, index: found.then((reached) => reached?.index) };
}

describe("firstReached()", () => {
  test("returns the first server when it responds quickly, and tries no other", async () => {
    const { clock, events, index } = fixture({ a: 199, b: 0 });
    await clock.advance(199);
    expect([await index, events]).toEqual([0, ["0 begin a"]]);
  });

  test("returns the next server while earlier ones are silent, and closes their connections", async () => {
    const { clock, events, index } = fixture({ a: undefined, b: undefined, c: 5, d: 0 });
    await clock.advance(405);
    expect(await index).toBe(2);
    expect(events).toEqual(["0 begin a", "200 begin b", "400 begin c", "405 close a", "405 close b"]);
  });

  test("returns the first server when it is slow but still the quickest", async () => {
    const { clock, events, index } = fixture({ a: 300, b: 150 });
    await clock.advance(300);
    expect([await index, events]).toEqual([0, ["0 begin a", "200 begin b", "300 close b"]]);
  });

  test("tries the next server immediately after a refusal, even while another is silent", async () => {
    const { clock, events, index } = fixture({ a: undefined, b: -10, c: -10, d: 10 });
    await clock.advance(230);
    expect(await index).toBe(3);
    expect(events.filter((event) => !event.includes("close"))).toEqual([
      "0 begin a",
      "200 begin b",
      "210 failed b",
      "210 begin c",
      "220 failed c",
      "220 begin d",
    ]);
  });

  test("returns undefined as soon as the last server fails", async () => {
    const { clock, events, index } = fixture({ a: -1000, b: -10 });
    await clock.advance(1000);
    expect(await index).toBeUndefined();
    expect(events).toContain("1000 failed a");
  });

  test("returns undefined, closes every connection and opens none when the signal aborts", async () => {
    const { clock, ending, events, index } = fixture({ a: undefined, b: undefined, c: 0 });
    await clock.advance(250);
    ending.abort();
    expect(await index).toBeUndefined();
    await clock.advance(1000);
    expect(events).toEqual(["0 begin a", "200 begin b", "250 close a", "250 close b"]);
  });
});
