import { expect, test } from "vitest";
import type { Flow, Flows } from "../../../api/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { Observation } from "./observation.ts";

const nothing: Flows = {
  flows: [],
  omitted: 0,
  refusals: [],
  unobserved: [],
  incomplete: [],
  unaskedNodes: 0,
};
const end = { kind: "outside", address: "192.0.2.1" } as const;
const flowTo = (port: number): Flow => ({
  atMs: 1,
  node: "h1",
  verdict: "allowed",
  protocol: "tcp",
  port,
  from: end,
  to: end,
  count: 1,
});
const unreachable = new FabricError("API_UNREACHABLE", "the agent is away");

/** Watches for three seconds. Returns the observation, and the cursors that it sent. */
async function watched(rounds: (Partial<Flows> | Error)[]) {
  const cursors: string[] = [];
  const read = async ({ cursor }: Readonly<Record<string, string>>) => {
    if (cursor === undefined) return { ...nothing, cursor: "1" };
    cursors.push(cursor);
    const round = rounds.shift();
    if (round instanceof Error) throw round;
    return { ...nothing, cursor: `${Number(cursor) + 1}`, ...round };
  };
  const clock = new ManualClock();
  const observation = new Observation(read, { network: "shop", labels: {}, names: [] });
  const watching = observation.watch(
    await observation.begin(true),
    3000,
    clock,
    new AbortController().signal,
  );
  await clock.advance(3000);
  await watching;
  return { observation, cursors };
}

test("a watch keeps each flow once with the sum of its counts, and repeats a failed request", async () => {
  const { observation, cursors } = await watched([
    { flows: [flowTo(1)] },
    unreachable,
    { flows: [flowTo(1), flowTo(2)] },
  ]);
  expect(observation.flows).toEqual([{ ...flowTo(1), count: 2 }, flowTo(2)]);
  expect([cursors, observation.gaps]).toEqual([["1", "2", "2"], []]);
});

test("whatever was missed in any round is a gap", async () => {
  const unobserved = [{ node: "h2", reason: "no answer" }];
  const { observation } = await watched([{ unobserved }, { flows: [flowTo(1)], omitted: 5 }, unreachable]);
  expect(observation.gaps).toEqual([
    "not observed: h2: no answer",
    "the nodes had more flows than one request returns",
    "the end of the watch is missing: the agent is away",
  ]);
});
