import { expect, onTestFinished, test } from "vitest";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { renderLimits } from "../limits.ts";
import { followHost, type HostLookup } from "./follow-host.ts";

function follow(lookUp: HostLookup) {
  const clock = new ManualClock();
  const stop = new AbortController();
  const results: (readonly string[])[] = [];
  onTestFinished(() => stop.abort());
  const onResult = (addresses: readonly string[]) => void results.push(addresses);
  followHost("db.example", { clock, signal: stop.signal, lookUp, onResult }).catch(() => undefined);
  return { clock, results };
}

test("followHost() reports changes, and keeps the addresses while the resolver fails", async () => {
  const answers = [
    ["10.0.0.2", "10.0.0.1"],
    ["10.0.0.1", "10.0.0.2"],
    "EAI_AGAIN",
    ["10.0.0.3"],
    "ENOTFOUND",
  ];
  const { clock, results } = follow(async () => {
    const answer = answers.shift() ?? "ENOTFOUND";
    if (typeof answer === "string") throw Object.assign(new Error(answer), { code: answer });
    return answer;
  });
  await clock.advance(0);
  while (answers.length > 0) await clock.advance(renderLimits.hostRefreshMs);
  expect(results).toEqual([["10.0.0.1", "10.0.0.2"], ["10.0.0.3"], []]);
});

test("followHost() stops waiting for a slow resolver, and uses its answer later", async () => {
  const answer = Promise.withResolvers<readonly string[]>();
  const { clock, results } = follow(() => answer.promise);
  await clock.advance(renderLimits.hostWaitMs);
  expect(results).toEqual([[]]);
  answer.resolve(["10.0.0.1"]);
  await clock.advance(0);
  expect(results).toEqual([[], ["10.0.0.1"]]);
});
