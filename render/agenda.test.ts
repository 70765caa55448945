/** When the next rendering is due: quiet times, urgent occasions and retries. */
import { describe, expect, test } from "vitest";
import { type Agenda, begin, dueMs, finish, note, startAgenda } from "./agenda.ts";

const quiet = { minMs: 1000, maxMs: 5000 };
const idle: Agenda = finish(begin(startAgenda), true, 0);

describe("dueMs()", () => {
  test("waits until nothing has changed for the minimum time", () => {
    const once = note(idle, "changed", 100);
    expect(dueMs(once, quiet)).toBe(1100);
    expect(dueMs(note(once, "changed", 900), quiet)).toBe(1900);
  });

  test("waits for the maximum time at most while changes continue", () => {
    let agenda = idle;
    for (let nowMs = 0; nowMs <= 4900; nowMs += 100) agenda = note(agenda, "changed", nowMs);
    expect(dueMs(agenda, quiet)).toBe(5000);
  });

  test("is now at the start, when data arrives for the first time, and after an edit", () => {
    expect(dueMs(startAgenda, quiet)).toBe(0);
    expect(dueMs(note(idle, "loaded", 100), quiet)).toBe(0);
    expect(dueMs(note(idle, "edited", 100), quiet)).toBe(0);
  });

  test("is never without a reason", () => {
    expect(dueMs(idle, quiet)).toBeUndefined();
    expect(dueMs(finish(begin(note(idle, "changed", 0)), true, 0), quiet)).toBeUndefined();
  });

  test("keeps a change that arrives during a rendering", () => {
    const during = note(begin(note(idle, "changed", 0)), "changed", 1500);
    expect(dueMs(finish(during, true, 1600), quiet)).toBe(2500);
  });

  test("repeats failures with growing delays, and a change comes first", () => {
    const first = finish(begin(idle), false, 0);
    const second = finish(begin(first), false, 1000);
    expect([first, second].map((agenda) => dueMs(agenda, quiet))).toEqual([1000, 3000]);
    let agenda = second;
    for (let i = 0; i < 20; i++) agenda = finish(begin(agenda), false, 0);
    expect(dueMs(agenda, quiet)).toBe(60_000);
    expect(dueMs(note(agenda, "changed", 0), quiet)).toBe(1000);
    expect(dueMs(finish(begin(agenda), true, 0), quiet)).toBeUndefined();
  });
});
