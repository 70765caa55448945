/**
 * The common ending of all tests: each `heddle up`, `agent` and `server` of this release must have stayed healthy.
 * `Background` and `DebianMachine` report here what they observe. `assertHealthy` runs when a laboratory is disposed of, and
 * after each test file.
 *
 * | fault                                      | observed by                                             |
 * |--------------------------------------------|---------------------------------------------------------|
 * | an end that nobody asked for               | the exit status, or systemd's entry in the journal      |
 * | an uncaught error, or a contained defect   | the log                                                 |
 * | a module that one thread has loaded twice  | module-witness.cjs, which writes to the log             |
 * | leaked descriptors                         | descriptors.ts, before the test ends the process        |
 */
import { join } from "node:path";

/** For the option `--require` of Node. */
export const witnessPath = join(import.meta.dirname, "module-witness.cjs");

const faultyLines: readonly (readonly [fault: string, line: RegExp])[] = [
  ["contained a defect", /"defect":"contained"| defect=contained\b/],
  ["had an uncaught error", /"defect":"fatal"| defect=fatal\b/],
  // The last line of Node's own trace, and the first of a fatal error of V8.
  ["had an uncaught error", /^Node\.js v\d+\.|^FATAL ERROR: /],
  // cli/exit.ts prints an error without a code in these forms.
  [
    "had an uncaught error",
    /^(?:<\d>)?(?:heddle: unexpected error: |\{"error":\{"message":"(?:[^"\\]|\\.)*"\}\}$)/,
  ],
  ["loaded a module twice", /^module loaded twice: /],
];
const readyLine = /^(?:\{"role":"\w+","pid":|heddle \w+ is (?:ready|running))/m;
/** The exit statuses of cli/exit.ts. */
const refusalMax = 5;
/** Node's trace has about as many lines. */
const contextLines = 20;
const lineCharsMax = 2000;
const faultsMax = 20;

export type End = { readonly status: number } | { readonly signal: string };

/** The faults of the processes that a test refers to by one name, such as one `Background` or one machine. */
export class Health {
  static readonly #all = new Set<Health>();
  readonly #name: string;
  readonly #faults: string[] = [];
  readonly #expected: RegExp[] = [];
  readonly #observe: () => Promise<void>;

  /** `observe` reports what can be seen of processes that still run. */
  constructor(name: string, observe = async () => {}) {
    this.#name = name;
    this.#observe = observe;
    Health.#all.add(this);
  }

  /** @throws with each fault that no test has expected, and that no earlier call has reported */
  static async assertAll(): Promise<void> {
    const faults: string[] = [];
    for (const health of Health.#all) {
      await health.#observe();
      const unexpected = health.#faults
        .splice(0)
        .filter((fault) => !health.#expected.some((pattern) => pattern.test(fault)));
      faults.push(...unexpected.slice(0, faultsMax).map((fault) => `${health.#name}\n  ${fault}`));
    }
    if (faults.length > 0)
      throw new Error(
        `Heddle did not stay healthy; a test that provokes this on purpose calls expectFault:\n${faults.join("\n")}`,
      );
  }

  add(fault: string): void {
    this.#faults.push(fault);
  }

  expect(pattern: RegExp): void {
    this.#expected.push(pattern);
  }
}

export const assertHealthy = Health.assertAll;

/** Judges the log and the end of one process. */
export class ProcessJudge {
  readonly #report: (fault: string) => void;
  #lastLines: string[] = [];
  #partial = "";

  constructor(report: (fault: string) => void) {
    this.#report = report;
  }

  /** Takes the next piece of the log, which may end within a line. */
  read(text: string): void {
    const lines = (this.#partial + text).split("\n");
    this.#partial = lines.pop() ?? "";
    for (const line of lines) {
      this.#lastLines = [...this.#lastLines.slice(1 - contextLines), line.slice(0, lineCharsMax)];
      const [fault] = faultyLines.find(([, pattern]) => pattern.test(line)) ?? [];
      if (fault) this.#report(`${fault}: ${this.#context(line.startsWith("Node.js") ? contextLines : 1)}`);
    }
  }

  /**
   * Judges an end that the test did not cause with a signal of its own. These ends are no faults:
   *
   * - Status 0, SIGTERM and SIGINT answer a request to stop, as by `heddle down`, `heddle node leave` or systemd.
   * - A refused start has a status of cli/exit.ts, and comes before the process says that it is ready.
   * - A server that was removed from etcd is refused the start that it makes within its process.
   */
  ended(end: End, stdout: string): void {
    const isRefused = !readyLine.test(stdout) || this.#context(2).includes("ETCD_MEMBER_STATE");
    const isGood =
      "signal" in end
        ? ["SIGTERM", "SIGINT"].includes(end.signal)
        : end.status === 0 || (isRefused && end.status <= refusalMax);
    const how = "signal" in end ? `by ${end.signal}` : `with status ${end.status}`;
    if (!isGood) this.#report(`ended ${how}: ${this.#context(contextLines)}`);
  }

  #context(lines: number): string {
    return this.#lastLines.slice(-lines).join("\n    ");
  }
}
