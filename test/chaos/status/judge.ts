/**
 * Judges `heddle status --fabric` against a lab's own probes. Pure.
 *
 * - When a probe has been lost for 15 s, the status names the cause, by kind and subject.
 * - Each problem in the status follows from a fault that healed at most 15 s ago. So without one the status is ok.
 *
 * A fault has healed when it was removed and its probes pass again. Faults may overlap: each is judged by itself.
 */
import type { FabricProblem, FabricStatus, ProblemKind } from "../../../api/index.ts";
import { syncCheckId } from "../../../registry/index.ts";
import type { Verdict } from "../lab/verdicts.ts";

export const promisedMs = 15_000;

export interface Probe {
  readonly kind: "packets" | "large packets" | "names" | "addresses" | "redundancy";
  /** The nodes, processes, networks or services that it needs. */
  readonly ends: readonly string[];
  /** The only observer that can know of its loss; absent if all can. */
  readonly observer?: string;
}

/** A problem of this kind whose subject, node and code together have all of these names. */
export type Cause = readonly [kind: ProblemKind, ...names: string[]];

export type Problem = Pick<FabricProblem, "kind" | "subject" | "node" | "summary"> & {
  readonly code?: string;
};

/** The status that a fault calls for. */
export interface Expectation {
  readonly title: string;
  /** Returns the correct explanations for the loss of this probe; none if the fault does not affect it. */
  causes(probe: Probe): readonly Cause[];
  /** Problems that the status may name because of this fault. */
  readonly entails: readonly Cause[];
  /** Observers that it stops or cuts off from the servers. They may say anything except "ok". */
  readonly isolates?: readonly string[];
  /** It ends sessions, so an observer may report the lack of its own. */
  readonly endsSessions?: true;
  /** No other fault can be observed while this one lasts. */
  readonly masksOthers?: true;
}

/** The fault was fully active from `begunMs` to `endMs`, and partly from `beginMs` to `overMs`. */
export interface Fault {
  readonly expected: Expectation;
  readonly beginMs: number;
  begunMs: number;
  endMs: number;
  overMs: number;
}

/** Consecutive attempts of a probe that all failed, from the start of the first to the start of the last. */
export interface Loss {
  readonly probe: Probe;
  readonly fromMs: number;
  untilMs: number;
}

export interface Answer {
  readonly observer: string;
  readonly askedMs: number;
  readonly answeredMs: number;
  /** `promisedMs` and the allowance for a busy machine. */
  readonly boundMs: number;
  /** `none`: the request failed. */
  readonly state: FabricStatus["state"] | "none";
  readonly problems: readonly Problem[];
  readonly error?: string;
}

export interface StatusHistory {
  readonly faults: readonly Fault[];
  readonly losses: readonly Loss[];
  readonly answers: readonly Answer[];
}

export interface Judgement {
  /** For each fault that caused an outage, the number of answers that had to name it. */
  readonly outages: ReadonlyMap<Fault, number>;
  readonly verdicts: readonly Verdict[];
}

export function judgeStatus({ faults, losses, answers }: StatusHistory): Judgement {
  const outages = new Map<Fault, number>();
  const unnamed = new Findings();
  const unfounded = new Findings();
  let calmCount = 0;
  const healedMs = new Map(faults.map((fault) => [fault, healingOf(fault, faults, losses)]));
  for (const answer of answers) {
    const { askedMs, answeredMs, boundMs, observer } = answer;
    const recent = faults.filter(
      (fault) => fault.beginMs <= answeredMs && (healedMs.get(fault) ?? 0) + boundMs >= askedMs,
    );
    const long = losses.filter(
      ({ probe, fromMs, untilMs }) =>
        fromMs <= askedMs - boundMs && untilMs >= answeredMs && (probe.observer ?? observer) === observer,
    );
    const judged = long.map(({ probe }) => judgeLoss(probe, answer, recent));
    for (const fault of new Set(judged.flatMap(({ due = [] }) => due)))
      outages.set(fault, (outages.get(fault) ?? 0) + 1);
    for (const { missing } of judged) if (missing !== undefined) unnamed.add(missing, answer, show(answer));
    if (recent.length === 0) calmCount++;
    for (const [what, text] of unfoundedIn(answer, recent)) unfounded.add(what, answer, text);
  }
  const seconds = promisedMs / 1000;
  return {
    outages,
    verdicts: [
      {
        holds: `the status names the cause of ${outages.size} outages of ${seconds} s`,
        against: unnamed.lines,
      },
      {
        holds: `the status names no fault ${seconds} s after its healing, and is ok in ${calmCount} answers without one`,
        against: unfounded.lines,
      },
    ],
  };
}

/** Returns the problems that a lost node may cause in its own name, and the check that it has when it returns. */
export function anyOf(node: string): Cause[] {
  const kinds = ["node", "server", "path", "bgp", "component"] as const;
  return [...kinds.map((kind): Cause => [kind, node]), ["check", syncCheckId, node]];
}

export function isNamed([kind, ...names]: Cause, problem: Problem): boolean {
  const { kind: own, subject, node = "", code = "" } = problem;
  const words = `${subject} ${node} ${code}`.split(/[\s,():]+/);
  return own === kind && names.every((name) => words.includes(name));
}

/** Returns the faults that the answer had to name for this loss, and the statement that it lacks. */
function judgeLoss(
  probe: Probe,
  answer: Answer,
  recent: readonly Fault[],
): { readonly due?: readonly Fault[]; readonly missing?: string } {
  const { askedMs, answeredMs, boundMs, state, problems } = answer;
  const lost = `lost ${probe.kind} (${probe.ends.join(", ")})`;
  const isStanding = ({ begunMs, endMs }: Fault) => begunMs <= askedMs - boundMs && endMs >= answeredMs;
  const affecting = recent.filter(({ expected }) => expected.causes(probe).length > 0);
  const masking = recent.filter(({ expected }) => expected.masksOthers);
  const due = affecting.filter((fault) => isStanding(fault) && masking.every((each) => each === fault));
  const isTransient = state === "none" && !recent.every(isStanding);
  if (due.length === 0 || isTransient || isIsolated(answer, recent)) {
    // The loss has outlasted its fault or has none, or the observer cannot know its cause.
    const isYoung = affecting.some(({ begunMs }) => begunMs > askedMs - boundMs);
    return state === "ok" && !isYoung ? { missing: `ok despite ${lost}` } : {};
  }
  // A fault that began later may have become the better explanation.
  const named = affecting.filter(({ expected }) =>
    expected.causes(probe).some((cause) => problems.some((problem) => isNamed(cause, problem))),
  );
  if (named.length > 0) return { due: due.filter((fault) => named.includes(fault)) };
  const causes = due.flatMap(({ expected }) => expected.causes(probe).map((cause) => cause.join(" ")));
  const titles = due.map(({ expected }) => expected.title).join(", ");
  return { due, missing: `${titles}: ${probe.kind} lost, but no problem "${causes.join('" or "')}"` };
}

function unfoundedIn(answer: Answer, recent: readonly Fault[]): (readonly [what: string, text: string])[] {
  const { state, problems } = answer;
  if (isIsolated(answer, recent)) return [];
  if (problems.length === 0) return state === "ok" || recent.length > 0 ? [] : [["not ok", show(answer)]];
  const ownSession: Cause[] = [
    ["node", answer.observer],
    ["server", answer.observer],
  ];
  const entailed = recent.flatMap(({ expected }) => [
    ...expected.entails,
    ...(expected.endsSessions ? ownSession : []),
  ]);
  const faults = recent.map(({ expected }) => expected.title).join(", ") || "none";
  return problems
    .filter((problem) => !entailed.some((cause) => isNamed(cause, problem)))
    .map((problem) => [`${showProblem(problem)} (faults: ${faults})`, problem.summary]);
}

function isIsolated({ observer }: Answer, recent: readonly Fault[]): boolean {
  return recent.some(({ expected }) => expected.isolates?.includes(observer));
}

/** Losses that follow the fault closely are part of it, until another fault can explain them. */
function healingOf(fault: Fault, faults: readonly Fault[], losses: readonly Loss[]): number {
  let healedMs = fault.overMs;
  for (const { probe, fromMs, untilMs } of losses.toSorted((a, b) => a.fromMs - b.fromMs)) {
    if (fromMs > healedMs + promisedMs || untilMs <= healedMs) continue;
    if (fault.expected.causes(probe).length === 0) continue;
    const others = faults.filter(
      (other) =>
        other.overMs > fault.overMs && other.beginMs > fault.endMs && other.expected.causes(probe).length > 0,
    );
    const nextMs = Math.min(...others.map(({ beginMs }) => beginMs));
    if (fromMs < nextMs) healedMs = Math.max(healedMs, Math.min(untilMs, nextMs));
  }
  return healedMs;
}

function show({ state, problems, error }: Answer): string {
  return error ?? `${state}${problems.map((problem) => `; ${showProblem(problem)}`).join("")}`;
}

function showProblem({ kind, subject, node }: Problem): string {
  return `${kind} ${subject}${node === undefined || node === subject ? "" : ` on ${node}`}`;
}

/** Joins the repetitions of a violation into one line. */
class Findings {
  readonly #found = new Map<string, { readonly answers: Set<Answer>; readonly text: string }>();

  add(what: string, answer: Answer, text: string): void {
    const found = this.#found.get(what) ?? { answers: new Set(), text };
    found.answers.add(answer);
    this.#found.set(what, found);
  }

  get lines(): string[] {
    return [...this.#found].map(([what, { answers, text }]) => {
      const times = [...answers].map(({ askedMs }) => askedMs);
      const period = [Math.min(...times), Math.max(...times)].map((ms) =>
        new Date(ms).toISOString().slice(11, 19),
      );
      const observers = [...new Set([...answers].map(({ observer }) => observer))];
      return `${what}, in ${answers.size} answers of ${observers.join(", ")} from ${period.join(" to ")}: ${text}`;
    });
  }
}
