import { expect, test, vi } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { watchTerm } from "./connection-term.ts";

const hourMs = 3600_000;

/** `answers` are the replies of the store, in hours from the start; the last one repeats. */
function watched(...answers: (number | undefined | Error)[]) {
  const clock = new ManualClock(0);
  const end = vi.fn();
  const renewedUntilMs = async () => {
    const answer = answers.length > 1 ? answers.shift() : answers[0];
    if (answer instanceof Error) throw answer;
    return answer && answer * hourMs;
  };
  return { clock, end, term: watchTerm({ clock, untilMs: 24 * hourMs, renewedUntilMs, end }) };
}

test.each([
  ["renews twice", [40, 56], 56],
  ["does not renew", [24], 24],
  ["is forgotten", [undefined], 24],
  ["renews, while the store fails once", [new Error("no leader"), 40], 40],
  ["cannot be looked up", [new Error("no leader")], 24],
])("the connection of a node that %s ends with its last known certificate", async (_, answers, hours) => {
  const { clock, end } = watched(...answers);
  await clock.advance(hours * hourMs - 1);
  expect(end).not.toHaveBeenCalled();
  await clock.advance(1);
  expect(end).toHaveBeenCalledOnce();
});

test("a cancelled term ends nothing", async () => {
  const { clock, end, term } = watched(24);
  term.cancel();
  await clock.advance(48 * hourMs);
  expect(end).not.toHaveBeenCalled();
});
