import { expect, test } from "vitest";
import { routeLimits } from "../limits.ts";
import { GatewayChoice } from "./gateway-choice.ts";

const { gatewayMissesMax, newGatewayMissesMax, returnRounds } = routeLimits;

/** Returns a choice, and a function that runs rounds in which the named gateways answer their probes. */
function choiceOf(gateways: readonly string[], chosen?: string) {
  const choice = new GatewayChoice(chosen);
  choice.follow(gateways);
  const impaired = new Set<string>();
  let probed: readonly string[] = [];
  const run = (rounds: number, ...answering: readonly string[]) => {
    for (let round = 0; round < rounds; round++)
      probed = choice.round((name) => {
        if (!probed.includes(name) || !answering.includes(name)) return "none";
        return impaired.has(name) ? "impaired" : "sound";
      });
    return choice.chosen;
  };
  return { choice, run, impaired };
}

test("the first gateway is used at once, and the next one after its silence", () => {
  const { choice, run } = choiceOf(["s1", "s2"]);
  expect(choice.chosen).toBe("s1");
  expect(run(10, "s1", "s2")).toBe("s1");
  expect(run(gatewayMissesMax - 2, "s2")).toBe("s1");
  expect(run(3, "s2")).toBe("s2");
  expect(choice.failed).toEqual(["s1"]);
});

test("a gateway that has failed gets its place back only after a minute of answers", () => {
  const { run } = choiceOf(["s1", "s2"]);
  run(10, "s1", "s2");
  run(10, "s2");
  expect(run(returnRounds - 5, "s1", "s2")).toBe("s2");
  run(10, "s2");
  expect(run(returnRounds - 5, "s1", "s2")).toBe("s2");
  expect(run(10, "s1", "s2")).toBe("s1");
});

test("that gateway is used at once if the spare fails too", () => {
  const { run } = choiceOf(["s1", "s2"]);
  run(10, "s1", "s2");
  run(10, "s2");
  expect(run(10, "s1")).toBe("s1");
});

test("without any answer the last gateway stays, and a new one gets time for its handshake", () => {
  const { choice, run } = choiceOf(["s1", "s2"], "s2");
  expect(run(newGatewayMissesMax - 2)).toBe("s2");
  expect(choice.failed).toEqual([]);
  expect(run(5)).toBe("s2");
  expect(choice.failed).toEqual(["s1", "s2"]);
});

test("another order and the removal of the chosen gateway take effect at once", () => {
  const { choice, run } = choiceOf(["s1", "s2"]);
  run(10, "s1", "s2");
  choice.follow(["s2", "s1"]);
  expect(choice.chosen).toBe("s2");
  choice.follow(["s3"]);
  expect(choice.chosen).toBe("s3");
  choice.follow([]);
  expect(choice.chosen).toBeUndefined();
});

test("an impaired gateway is passed over, but only for a sound one", () => {
  const { choice, run, impaired } = choiceOf(["s1", "s2"]);
  run(10, "s1", "s2");
  impaired.add("s1").add("s2");
  expect(run(10, "s1", "s2")).toBe("s1");
  expect(choice.failed).toEqual([]);
  impaired.delete("s2");
  expect(run(4, "s1", "s2")).toBe("s2");
  expect(run(10, "s1")).toBe("s1");
  expect(run(4, "s1", "s2")).toBe("s2");
  impaired.clear();
  expect(run(returnRounds - 5, "s1", "s2")).toBe("s2");
  expect(run(10, "s1", "s2")).toBe("s1");
});

test("one impaired answer ends no connection", () => {
  const { run, impaired } = choiceOf(["s1", "s2"]);
  run(10, "s1", "s2");
  impaired.add("s1");
  expect(run(2, "s1", "s2")).toBe("s1");
  impaired.clear();
  expect(run(10, "s1", "s2")).toBe("s1");
});

test("a restarted node does not leave its gateway for a preferred one that is impaired", () => {
  const { run, impaired } = choiceOf(["s1", "s2"], "s2");
  impaired.add("s1");
  for (let round = 0; round < 10; round++) expect(run(1, "s1", "s2")).toBe("s2");
});
