/**
 * An `nft --interactive` that stays for small, frequent transactions. A separate run spends about 20 ms on its fork, its
 * start, and the RCU grace period for which Linux delays its exit. libnftables in this process would save the same, but
 * some of its versions crash on other programs' tables.
 *
 * One line is one transaction. nft confirms nothing, so each is followed by a line that is no command: if the complaint
 * about that line is the first one, the transaction succeeded. After anything else the process ends, and the caller uses a
 * separate run, which reports the cause. The process also ends with its input, so it never outlives the agent.
 */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import type { Readable, Writable } from "node:stream";
import { systemClock } from "../../base/clock/index.ts";
import { type NftOptions, nftTimeoutMs } from "./nft.ts";

type Child = ChildProcessByStdio<Writable, null, Readable>;

/**
 * Largest change for the `nft` process that stays; a larger one starts its own.
 *
 * nft reads its input one byte at a time, so a separate run is faster for more.
 */
export const nftSessionLineMaxBytes = 8192;
/** nft keeps all lines as its history; the process is replaced after so much input. */
export const nftSessionMaxBytes = 1024 * 1024;

const marker = "end_of_transaction";
const onlyMarker = new RegExp(`^Error: syntax error[^\\n]*\\n${marker}\\n *\\^+\\n$`);
const complaintLines = 3;

export class NftSession {
  readonly #options: NftOptions;
  #child: Child | undefined;
  #writtenBytes = 0;
  #isBusy = false;
  #isClosed = false;

  constructor(options: NftOptions) {
    this.#options = options;
  }

  /** Returns false unless nft is known to have applied the commands: libnftables-json(5), or text with one per line. */
  async tryApply(commands: readonly unknown[] | string): Promise<boolean> {
    if (this.#isClosed || this.#isBusy) return false;
    const line =
      typeof commands === "string"
        ? commands.trim().replaceAll("\n", "; ")
        : JSON.stringify({ nftables: commands });
    if (line.length > nftSessionLineMaxBytes) return false;
    this.#isBusy = true;
    try {
      const child = this.#child ?? (await this.#start());
      const isDone = child !== undefined && (await this.#send(child, `${line}\n`));
      if (!isDone || this.#writtenBytes > nftSessionMaxBytes) this.#end();
      return isDone;
    } finally {
      this.#isBusy = false;
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#end();
  }

  /** Returns undefined, and is not tried again, if this nft lacks the interactive mode or words its complaint otherwise. */
  async #start(): Promise<Child | undefined> {
    const { program = "nft", withinNamespace, runs } = this.#options;
    // nft would write its history to the home directory.
    const env = { ...process.env, HOME: "/dev/null" };
    const child = withinNamespace(() =>
      spawn(program, ["--json", "--interactive"], { env, stdio: ["pipe", "ignore", "pipe"] }),
    );
    // Each failure also closes the process.
    child.on("error", () => undefined);
    const { pid } = child;
    if (pid === undefined) return undefined;
    child.stdin.on("error", () => undefined);
    runs.started(pid);
    child.on("close", () => {
      runs.ended(pid);
      if (this.#child === child) this.#child = undefined;
    });
    this.#child = child;
    this.#writtenBytes = 0;
    if (await this.#send(child, "")) return child;
    this.#isClosed = true;
    return undefined;
  }

  async #send(child: Child, input: string): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    let complaints = "";
    const read = (chunk: Buffer) => {
      complaints += chunk.toString();
      if (complaints.split("\n").length > complaintLines) resolve(onlyMarker.test(complaints));
    };
    const fail = () => resolve(false);
    const timer = systemClock.setTimer(this.#options.timeoutMs ?? nftTimeoutMs, fail);
    child.on("close", fail).stderr.on("data", read);
    child.stdin.write(`${input}${marker}\n`);
    this.#writtenBytes += input.length;
    const isDone = await promise;
    timer.cancel();
    child.off("close", fail).stderr.off("data", read);
    return isDone;
  }

  #end(): void {
    this.#child?.kill("SIGKILL");
    this.#child = undefined;
  }
}
