/** The steps of the cluster, from views that are written as `s1 (s2) s3!`: a voter, a learner, and a silent voter. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { parseIp } from "../../../../base/addr/index.ts";
import { memberOf, viewOf } from "../../../../test/fixtures/etcd-views.ts";
import { type ClusterView, spareVoters, votersOf } from "./cluster-view.ts";
import {
  conditionsOf,
  joinStep,
  type Overdue,
  removalStep,
  type Self,
  type Step,
  stewardStep,
} from "./decisions.ts";
import { memberLimits } from "./limits.ts";

const inTime: Overdue = { learner: false, twoVoters: false, misdirected: false, care: true };

function text(step: Step): string {
  if ("member" in step) return `${step.kind} ${step.member.id}`;
  return "why" in step ? `${step.kind}: ${step.why}; ${step.fix}` : step.kind;
}

function steward(view: ClusterView, name: string, overdue: Partial<Overdue> = {}, self: Partial<Self> = {}) {
  const own = { ...memberOf(name), elders: name === "s1" ? [] : ["s1"], ...self };
  return stewardStep(view, own, { ...inTime, ...overdue }, memberLimits);
}

const join = (view: ClusterView, name: string, learner = false) =>
  joinStep(view, memberOf(name), { learner }, memberLimits);
const removal = (view: ClusterView, name: string) => removalStep(view, ({ id }) => id === name);

describe("stewardStep()", () => {
  test.each<[string, string, string, Partial<Overdue>, string]>([
    ["promotes the learner beside two voters", "s1 s2 (s3)", "s1", {}, "promote s3"],
    ["leaves the learner beside one voter", "s1 (s2)", "s1", { learner: true }, "none"],
    ["keeps that learner while it is down", "s1 (s2)!", "s1", { learner: true }, "none"],
    ["waits for a learner that has not started", "s1 s2 s3 (s4)?", "s1", {}, "none"],
    ["removes a learner that never starts", "s1 (s2)?", "s1", { learner: true }, "remove s2"],
    ["lets two voters wait for a third", "s1 s2", "s2", {}, "none"],
    ["makes a learner of the younger of two voters", "s1 s2", "s2", { twoVoters: true }, "rejoin s2"],
    ["keeps the elder of two voters", "s1 s2", "s1", { twoVoters: true }, "none"],
    ["never removes a silent voter", "s1 s2 s3!", "s1", { learner: true, twoVoters: true }, "none"],
    ["does nothing without a quorum", "s1 s2! s3! (s4)", "s1", { learner: true }, "none"],
  ])("%s", (_, members, self, overdue, step) => {
    expect(text(steward(viewOf(members), self, overdue))).toBe(step);
  });

  test("updates the address of a voter, and lets a learner join again at its new address", () => {
    const moved = { address: parseIp("192.0.2.99") };
    const steps = ["s1", "s2"].map((name) => text(steward(viewOf("s1 (s2)"), name, {}, moved)));
    expect(steps).toEqual(["update s1", "rejoin s2"]);
  });

  test("moves a member out of the way after a swap, but not one that has the same address", () => {
    const view = viewOf("s1 s2! s3");
    const swapped = { address: memberOf("s2").address };
    expect(steward(view, "s1", {}, swapped)).toMatchObject({
      member: { id: "s2" },
      address: "127.255.255.1",
    });
    expect(text(steward(viewOf("s1 s2 s3"), "s1", {}, swapped))).toContain(
      "s2 has the address 192.0.2.2 too",
    );
  });

  test("updates a voter whose move the operator has stated, unless it has moved on", () => {
    const to = parseIp("198.51.100.3");
    const stepFrom = (from: string) =>
      text(steward(viewOf("s1 s2 s3!"), "s1", {}, { moves: [{ name: "s3", from: parseIp(from), to }] }));
    expect([stepFrom("192.0.2.3"), stepFrom("192.0.2.33")]).toEqual(["update s3", "none"]);
  });

  test.each([
    ["s1 s2 s3", "s2", "restart s2"],
    ["s1 (s2)", "s2", "restart s2"],
    ["s1 (s2)", "s1", "none"],
    ["s1 s2 s3 s4 s5!", "s2", "none"],
  ])("restarts into a new etcd only while the member can be spared: %s, at %s", (members, self, step) => {
    expect(text(steward(viewOf(members), self, {}, { installed: "3.6.5" }))).toBe(step);
    const rebuilt = { installed: memberOf(self).version, isReplaced: true };
    expect(text(steward(viewOf(members), self, {}, rebuilt))).toBe(step);
    expect(text(steward(viewOf(members), self, {}, { ...rebuilt, isReplaced: false }))).toBe("none");
  });

  test("defragments a database that is half empty, and reclaims a full one, when its turn has come", () => {
    const sized = (usedBytes: number) => ({
      ...viewOf("s1"),
      members: [{ ...memberOf("s1"), databaseBytes: 4 * memberLimits.unusedBytesMax, usedBytes }],
    });
    const views = [
      sized(1),
      sized(3 * memberLimits.unusedBytesMax),
      { ...viewOf("s1"), alarms: ["NOSPACE"] },
    ];
    expect(views.map((view) => text(steward(view, "s1")))).toEqual(["defragment s1", "none", "reclaim"]);
    expect(views.map((view) => text(steward(view, "s1", { care: false })))).toEqual(["none", "none", "none"]);
  });

  test("never defragments a learner, and restarts it once when it nears the quota", () => {
    const sized = (databaseBytes: number) => {
      const view = viewOf("s1 (s2)");
      return { ...view, members: view.members.map((each) => ({ ...each, databaseBytes, usedBytes: 1 })) };
    };
    const full = sized(memberLimits.databaseBytesMax);
    expect(text(steward(sized(4 * memberLimits.unusedBytesMax), "s2"))).toBe("none");
    expect(text(steward(full, "s2", { care: false }))).toBe("restart s2");
    expect(text(steward(full, "s2", {}, { hasLearnerQuota: true }))).toBe("none");
    expect(text(steward(full, "s1"))).toBe("defragment s1");
  });
});

describe("joinStep()", () => {
  test.each([
    ["s1", "s2", /^add$/],
    ["s1 (s2)", "s3", /^promote s2$/],
    ["s1 (s2)?", "s2", /^remove s2$/],
    ["s1 (s2)!", "s3", /^wait: .*heddle server forget s2/],
    ["s1 s2 s3!", "s4", /^wait: no answer from s3.*heddle server forget s3/],
    ["s1!", "s2", /^wait: no member of etcd answers; check the firewall of s1/],
    ["s1 s2! s3!", "s4", /^wait: etcd has no quorum; start s2, s3/],
    ["s1 s2 s3!", "s3", /^refuse: s3 at 192.0.2.3 is a member already/],
    ["s1 s2 s3 s4 s5 s6 s7", "s8", /^refuse: .*maximum of 7/],
  ])("in %s, for %s: %s", (members, name, step) => {
    expect(text(join(viewOf(members), name))).toMatch(step);
  });

  test("removes a stalled learner, which would block all joins", () => {
    expect(text(join(viewOf("s1 s2 s3 (s4)?"), "s5", true))).toBe("remove s4");
  });
});

describe("removalStep()", () => {
  test.each([
    ["s1 s2 s3!", "s3", /^remove s3$/],
    ["s1 s2 s3", "s4", /^none$/],
    ["s1 (s2)", "s1", /^promote s2$/],
    ["s1 s2 s3!", "s2", /^refuse: .*first start or forget s3/],
    ["s1 (s2)!", "s1", /^refuse: s1 has the only working copy/],
    ["s1 s2! s3!", "s3", /^wait: etcd has no quorum/],
  ])("in %s, for %s: %s", (members, name, step) => {
    expect(text(removal(viewOf(members), name))).toMatch(step);
  });
});

test("conditionsOf() times neither the learner of two servers nor anything without a quorum", () => {
  const timed = (members: string) => Object.values(conditionsOf(viewOf(members))).join("|");
  expect(["s1 (s2)", "s1 (s2)?", "s1 s2 (s3)", "s1 s2", "s1 s2!"].map(timed)).toEqual([
    "|",
    "s2|",
    "s3|",
    "|s1,s2",
    "|",
  ]);
});

test("no step costs the quorum, or adds a second learner", async () => {
  const voters = fc.array(fc.constantFrom("", "", "!"), { minLength: 1, maxLength: 6 });
  const learner = fc.constantFrom("", " (s7)", " (s7)!", " (s7)?");
  const overdue = fc.record({ learner: fc.boolean(), twoVoters: fc.boolean(), care: fc.boolean() });
  await fc.assert(
    fc.property(voters, learner, overdue, fc.integer({ min: 1, max: 8 }), (marks, last, late, n) => {
      const view = viewOf(marks.map((mark, index) => `s${index + 1}${mark}`).join(" ") + last);
      const name = `s${n}`;
      for (const step of [
        steward(view, name, late, { installed: "3.6.5" }),
        join(view, name, late.learner),
        removal(view, name),
      ]) {
        if (step.kind === "add") expect(votersOf(view.members)).toEqual(view.members);
        if (!("member" in step)) continue;
        const after = view.members.flatMap((member) => {
          if (member !== step.member) return member;
          if (step.kind === "promote") return { ...member, isLearner: false };
          return step.kind === "restart" ? { ...member, state: "silent" as const } : [];
        });
        expect(spareVoters(after)).toBeGreaterThanOrEqual(0);
      }
    }),
    { numRuns: 500 },
  );
});
