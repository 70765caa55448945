/**
 * A connection to BIRD's control socket. BIRD answers one command after the other in lines that begin with a four-digit
 * code: 0xxx ends a successful answer, 8xxx and 9xxx end a failed one, and a space in place of the code continues the
 * previous line. The connection stays open, because its end is the earliest notice that BIRD has ended.
 *
 * Source: doc/reply_codes and nest/cli.c of BIRD 2.
 */
import { connect, type Socket } from "node:net";
import type { Clock, Timer } from "../base/clock/index.ts";
import { guardEvents } from "../base/defects/index.ts";
import { FabricError } from "../base/errors/index.ts";
import { bgpLimits } from "./limits.ts";

interface Pending {
  readonly command: string;
  readonly lines: string[];
  readonly resolve: (lines: readonly string[]) => void;
  readonly reject: (error: FabricError) => void;
  readonly timer: Timer;
}

const greeting = "greeting";

export class ControlSocket {
  /** Resolves when the connection has ended, for whatever reason. */
  readonly ended: Promise<void>;
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #pending: Pending[] = [];
  #partialLine = "";
  #isOpen = true;

  /** Resolves when BIRD has greeted. @throws BGP_BIRD_UNREACHABLE */
  static async open(path: string, clock: Clock): Promise<ControlSocket> {
    const control = new ControlSocket(path, clock);
    await control.#expect(greeting);
    return control;
  }

  private constructor(path: string, clock: Clock) {
    this.#clock = clock;
    this.#socket = guardEvents("read an answer of BIRD", connect(path));
    this.#socket.setEncoding("utf8");
    this.#socket.on("data", (text: string) => this.#read(text));
    let reason = "it closed the connection";
    this.#socket.on("error", (error: NodeJS.ErrnoException) => {
      reason = error.code ?? error.message;
    });
    this.ended = new Promise((resolve) => {
      this.#socket.once("close", () => {
        this.#isOpen = false;
        for (const pending of this.#pending.splice(0)) this.#fail(pending, reason);
        resolve();
      });
    });
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Returns the lines of the answer without their codes. @throws BGP_BIRD_UNREACHABLE, BGP_BIRD_REFUSED */
  ask(command: string): Promise<readonly string[]> {
    const answer = this.#expect(command);
    if (this.#isOpen) this.#socket.write(`${command}\n`);
    return answer;
  }

  close(): void {
    this.#socket.destroy();
  }

  #expect(command: string): Promise<readonly string[]> {
    return new Promise((resolve, reject) => {
      const timer = this.#clock.setTimer(bgpLimits.birdAnswerMs, () =>
        this.#socket.destroy(new Error(`no answer within ${bgpLimits.birdAnswerMs / 1000} s`)),
      );
      const pending = { command, lines: [], resolve, reject, timer };
      if (this.#isOpen) this.#pending.push(pending);
      else this.#fail(pending, "it has ended");
    });
  }

  #read(text: string): void {
    this.#partialLine += text;
    if (this.#partialLine.length > bgpLimits.birdAnswerBytesMax)
      this.#socket.destroy(new Error("the answer is too long"));
    let start = 0;
    for (let end = this.#partialLine.indexOf("\n"); end >= 0; end = this.#partialLine.indexOf("\n", start)) {
      this.#readLine(this.#partialLine.slice(start, end));
      start = end + 1;
    }
    this.#partialLine = this.#partialLine.slice(start);
  }

  #readLine(line: string): void {
    const [pending] = this.#pending;
    if (!pending) return;
    const coded = /^(\d{4})([ -])(.*)$/.exec(line);
    if (!coded) {
      pending.lines.push(line.slice(1));
      return;
    }
    const [, code = "", separator, text = ""] = coded;
    if (text !== "") pending.lines.push(text);
    if (separator === "-") return;
    this.#pending.shift();
    pending.timer.cancel();
    if (code < "8000") pending.resolve(pending.lines);
    else pending.reject(refused(pending.command, pending.lines.join(" ")));
  }

  #fail({ command, timer, reject }: Pending, why: string): void {
    timer.cancel();
    const what = command === greeting ? "connect to BIRD" : `ask BIRD to ${command}`;
    reject(
      new FabricError("BGP_BIRD_UNREACHABLE", `${what}: ${why}`, {
        fix: "see bird.log in the agent's run directory",
        details: { errno: why },
      }),
    );
  }
}

function refused(command: string, why: string): FabricError {
  return new FabricError("BGP_BIRD_REFUSED", `ask BIRD to ${command}: ${why}`, {
    fix: "see bird.log in the agent's run directory",
    details: { command },
  });
}
