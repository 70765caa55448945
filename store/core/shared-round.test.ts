import { expect, test } from "vitest";
import { SharedRound } from "./shared-round.ts";

function rounds() {
  const requests: { answer: (value: string) => void; fail: (error: Error) => void }[] = [];
  const round = new SharedRound(
    () => new Promise<string>((answer, fail) => void requests.push({ answer, fail })),
  );
  return { requests, round, begun: () => new Promise((resolve) => setImmediate(resolve)) };
}

test("serves callers that arrive during a round with the next round, which they share", async () => {
  const { requests, round, begun } = rounds();
  const first = round.join();
  await begun();
  const later = [round.join(), round.join()];
  await begun();
  expect(requests).toHaveLength(1);
  requests[0]?.answer("old");
  expect(await first).toBe("old");
  await begun();
  expect(requests).toHaveLength(2);
  requests[1]?.answer("new");
  expect(await Promise.all(later)).toEqual(["new", "new"]);
});

test("continues after a failed round, whose callers get the error", async () => {
  const { requests, round, begun } = rounds();
  const first = round.join();
  await begun();
  const second = round.join();
  requests[0]?.fail(new Error("cut off"));
  await expect(first).rejects.toThrow("cut off");
  await begun();
  requests[1]?.answer("there");
  expect(await second).toBe("there");
});
