import { describe, expect, test } from "vitest";
import {
  type Answer,
  anyOf,
  type Expectation,
  type Fault,
  judgeStatus,
  type Loss,
  type Probe,
  type Problem,
} from "./judge.ts";

const packets: Probe = { kind: "packets", ends: ["h1", "h2"] };
const names: Probe = { kind: "names", ends: ["h3"] };
const path: Problem = { kind: "path", subject: "h2", node: "h1", summary: "no answer" };
const down: Problem = { kind: "node", subject: "h3", summary: "down" };

const split: Expectation = {
  title: "split",
  causes: (probe) => (probe === packets ? [["path", "h1", "h2"]] : []),
  entails: [["path", "h1", "h2"]],
};
const kill: Expectation = {
  title: "kill",
  causes: (probe) => (probe === names ? [["node", "h3"]] : []),
  entails: [["node", "h3"]],
  isolates: ["h3"],
};

/** All times are in seconds. */
function fault(expected: Expectation, from: number, until: number): Fault {
  return { expected, beginMs: from * 1000, begunMs: from * 1000, endMs: until * 1000, overMs: until * 1000 };
}

function loss(probe: Probe, from: number, until: number): Loss {
  return { probe, fromMs: from * 1000, untilMs: until * 1000 };
}

function answer(at: number, problems: readonly Problem[] = [], more: Partial<Answer> = {}): Answer {
  const state = problems.length > 0 ? "degraded" : "ok";
  return {
    observer: "h1",
    askedMs: at * 1000,
    answeredMs: at * 1000,
    boundMs: 15_000,
    state,
    problems,
    ...more,
  };
}

function judged(answers: readonly Answer[], faults = [fault(split, 0, 30)], losses = [loss(packets, 0, 30)]) {
  const { outages, verdicts } = judgeStatus({ faults, losses, answers });
  const [unnamed, unfounded] = verdicts.map(({ against }) => against.length);
  return { outages: outages.size, unnamed, unfounded };
}

const right = { outages: 1, unnamed: 0, unfounded: 0 };

describe("judgeStatus()", () => {
  test("accepts a status that names the cause after 15 s, and is ok 15 s after the healing", () => {
    expect(judged([answer(14), answer(15, [path]), answer(45, [path]), answer(46)])).toEqual(right);
  });

  test("reports a silent status once, with the fault, the expected problem and the answers", () => {
    const history = { faults: [fault(split, 0, 30)], losses: [loss(packets, 0, 30)] };
    expect(judgeStatus({ ...history, answers: [answer(16), answer(17)] }).verdicts[0]).toEqual({
      holds: "the status names the cause of 1 outages of 15 s",
      against: [
        'split: packets lost, but no problem "path h1 h2", in 2 answers of h1 from 00:00:16 to 00:00:17: ok',
      ],
    });
  });

  test.each<Problem>([
    { ...path, kind: "mtu" },
    { ...path, subject: "h22" },
    { ...path, node: "h4" },
  ])("does not take %j for the cause", (problem) => {
    expect(judged([answer(20, [problem])])).toEqual({ outages: 1, unnamed: 1, unfounded: 1 });
  });

  test("does not take a failed request for an answer", () => {
    expect(judged([answer(20, [], { state: "none" })])).toMatchObject({ unnamed: 1 });
    expect(judged([answer(50, [], { state: "none" })])).toMatchObject({ unfounded: 1 });
  });

  test("counts no outage if the probes passed in between, or the machine was busy", () => {
    const none = { ...right, outages: 0 };
    expect(judged([answer(20)], undefined, [loss(packets, 0, 9), loss(packets, 11, 30)])).toEqual(none);
    expect(judged([answer(20, [], { boundMs: 21_000 })])).toEqual(none);
  });

  test("reports a problem that outlasts the healing, also beside another fault", () => {
    expect(judged([answer(46, [path])])).toMatchObject({ unfounded: 1 });
    const faults = [fault(split, 0, 30), fault(kill, 35, 60)];
    const losses = [loss(packets, 0, 30), loss(names, 35, 60)];
    expect(judged([answer(55, [down])], faults, losses)).toEqual(right);
    expect(judged([answer(55, [down, path])], faults, losses)).toMatchObject({ unfounded: 1 });
  });

  test("dates the healing by the probes, and accepts no ok before it", () => {
    const losses = [loss(packets, 0, 70)];
    expect(judged([answer(20, [path]), answer(85, [path])], undefined, losses)).toEqual(right);
    expect(judged([answer(60)], undefined, losses)).toMatchObject({ unnamed: 1 });
    expect(judged([answer(86, [path])], undefined, losses)).toMatchObject({ unfounded: 1 });
  });

  test("lets only a node that has just returned wait for its sync", () => {
    const sync: Problem = { kind: "check", subject: "_node_sync", node: "h3", summary: "critical" };
    const unfounded = (at: number, problem: Problem) =>
      judged([answer(at, [problem])], [fault({ ...kill, entails: anyOf("h3") }, 0, 30)], []).unfounded;
    expect(unfounded(31, sync)).toBe(0);
    expect(unfounded(46, sync)).toBe(1);
    expect(unfounded(31, { ...sync, node: "h2" })).toBe(1);
    expect(unfounded(31, { ...sync, subject: "web" })).toBe(1);
  });

  test("accepts no ok during a loss without a fault", () => {
    expect(judged([answer(20)], [])).toMatchObject({ unnamed: 1 });
  });

  test("demands the cause of each of two faults, unless one masks the other", () => {
    const losses = [loss(packets, 0, 30), loss(names, 0, 30)];
    const beside = (other: Expectation) => [fault(split, 0, 30), fault(other, 0, 30)];
    expect(judged([answer(20, [down])], beside(kill), losses)).toMatchObject({ outages: 2, unnamed: 1 });
    expect(judged([answer(20, [down])], beside({ ...kill, masksOthers: true }), losses)).toEqual(right);
  });

  test("lets an isolated observer say anything except ok", () => {
    const at = (problems: readonly Problem[]) =>
      judged([answer(20, problems, { observer: "h3" })], [fault(kill, 0, 30)], [loss(names, 0, 30)]);
    expect(at([path])).toEqual({ ...right, outages: 0 });
    expect(at([])).toMatchObject({ unnamed: 1 });
  });

  test("lets only the observer itself miss its session after a server's fault", () => {
    const faults = [fault({ ...split, endsSessions: true }, 0, 5)];
    expect(judged([answer(2, [down], { observer: "h3" })], faults, [])).toMatchObject({ unfounded: 0 });
    expect(judged([answer(2, [down])], faults, [])).toMatchObject({ unfounded: 1 });
  });

  test("judges a probe of one observer only by the answers of that one", () => {
    const losses = [loss({ ...packets, observer: "h2" }, 0, 30)];
    expect(judged([answer(20)], undefined, losses)).toMatchObject({ unnamed: 0 });
    expect(judged([answer(20, [], { observer: "h2" })], undefined, losses)).toMatchObject({ unnamed: 1 });
  });
});
