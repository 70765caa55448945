import { expect, test } from "vitest";
import { routeLimits } from "../limits.ts";
import { type Answer, GatewayChoice } from "./gateway-choice.ts";

const { gatewayMissesMax, newGatewayMissesMax, recoveryRounds, farewellRounds } = routeLimits;

/** Returns a choice, and a function that runs rounds in which the named gateways answer their probes. */
function choiceOf(gateways: readonly string[], chosen?: string, preferred?: string) {
  const choice = new GatewayChoice(chosen, preferred);
  choice.follow(gateways);
  const answers = new Map<string, Answer>();
  const farewells: string[] = [];
  let probed: readonly string[] = [];
  const run = (rounds: number, ...answering: readonly string[]) => {
    for (let round = 0; round < rounds; round++) {
      const sent = choice.round((name) =>
        probed.includes(name) && answering.includes(name) ? (answers.get(name) ?? "sound") : "none",
      );
      probed = sent.probes;
      farewells.push(...sent.farewells);
    }
    return choice.current;
  };
  return { choice, run, answers, farewells };
}

test("the first gateway is used, and the next one after its silence", () => {
  const { choice, run } = choiceOf(["s1", "s2"]);
  expect(run(10, "s1", "s2")).toBe("s1");
  expect(choice.breaks).toBe(0);
  expect(run(gatewayMissesMax - 2, "s2")).toBe("s1");
  expect(run(3, "s2")).toBe("s2");
  expect(choice).toMatchObject({ failed: ["s1"], breaks: 1 });
});

test("a gateway that returns gets farewells, and is used again only if the spare fails", () => {
  const { run, farewells } = choiceOf(["s1", "s2"]);
  run(10, "s1", "s2");
  run(10, "s2");
  expect(farewells.splice(0)).toEqual(["s2"]);
  expect(run(500 * farewellRounds, "s1", "s2")).toBe("s2");
  expect(farewells).toEqual(Array(500).fill("s1"));
  expect(run(10, "s1")).toBe("s1");
});

test("a new node joins the gateway that is in use, even if another answers first", () => {
  const { choice, run, answers } = choiceOf(["s1", "s2"]);
  answers.set("s2", "in use");
  run(3, "s1");
  expect(choice).toMatchObject({ chosen: undefined, isDue: true });
  expect(run(2, "s1", "s2")).toBe("s2");
  expect(choice.isDue).toBe(false);
});

test("it does so also after a long silence of all, but no container waits for that", () => {
  const { choice, run, answers } = choiceOf(["s1", "s2"]);
  answers.set("s2", "in use");
  run(100);
  expect(choice.isDue).toBe(false);
  expect(run(4, "s1", "s2")).toBe("s2");
});

test("a node keeps its gateway through an outage of its own, though another answers last and first", () => {
  const { choice, run } = choiceOf(["s1", "s2"]);
  run(10, "s1", "s2");
  run(2, "s2");
  run(50);
  expect(run(recoveryRounds - 3, "s2")).toBe("s1");
  expect(run(20, "s1", "s2")).toBe("s1");
  expect(choice.breaks, "the gateway may have rebooted").toBe(1);
  run(50);
  expect(run(recoveryRounds + 2, "s2")).toBe("s2");
});

test("without any answer the last gateway stays, and a new one gets time for its handshake", () => {
  const { choice, run } = choiceOf(["s1", "s2"], "s2");
  expect(run(newGatewayMissesMax - 2)).toBe("s2");
  expect(choice.failed).toEqual([]);
  expect(run(5)).toBe("s2");
  expect(choice.failed).toEqual(["s1", "s2"]);
});

test("another order changes nothing, and the removal of the chosen gateway takes effect at once", () => {
  const { choice, run } = choiceOf(["s1", "s2"]);
  run(10, "s1", "s2");
  choice.follow(["s2", "s1"]);
  expect(run(10, "s1", "s2")).toBe("s1");
  choice.follow(["s3"]);
  expect(choice.current).toBe("s3");
  choice.follow([]);
  expect(choice.current).toBeUndefined();
});

test("an impaired gateway is passed over, but only for a sound one", () => {
  const { choice, run, answers } = choiceOf(["s1", "s2"]);
  run(10, "s1", "s2");
  answers.set("s1", "impaired").set("s2", "impaired");
  expect(run(10, "s1", "s2")).toBe("s1");
  expect(choice.failed).toEqual([]);
  answers.delete("s2");
  expect(run(4, "s1", "s2")).toBe("s2");
  expect(run(10, "s1")).toBe("s1");
  expect(run(4, "s1", "s2")).toBe("s2");
  answers.clear();
  expect(run(1000, "s1", "s2")).toBe("s2");
});

test("one impaired answer ends no connection", () => {
  const { run, answers } = choiceOf(["s1", "s2"]);
  run(10, "s1", "s2");
  answers.set("s1", "impaired");
  expect(run(2, "s1", "s2")).toBe("s1");
  answers.clear();
  expect(run(10, "s1", "s2")).toBe("s1");
});

test("a rebooted node waits for its previous gateway, unless only another one is in use", () => {
  const alone = choiceOf(["s1", "s2"], undefined, "s2");
  expect(alone.run(recoveryRounds - 2, "s1")).toBe("s2");
  expect(alone.run(10, "s1", "s2")).toBe("s2");
  expect(alone.choice).toMatchObject({ chosen: "s2", breaks: 0 });
  const late = choiceOf(["s1", "s2"], undefined, "s2");
  late.answers.set("s1", "in use");
  expect(late.run(2, "s1", "s2")).toBe("s1");
  expect(choiceOf(["s1", "s2"], undefined, "s2").run(recoveryRounds + 4, "s1")).toBe("s1");
});

test("a restarted node keeps its gateway, though the others use the first", () => {
  const { run, answers } = choiceOf(["s1", "s2"], "s2");
  answers.set("s1", "in use");
  for (let round = 0; round < 10; round++) expect(run(1, "s1", "s2")).toBe("s2");
});
