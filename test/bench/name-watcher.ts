/** Controls `lab/name-watch.ts`, which notes when the DNS of its host first answers with an address. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";

export interface NameWatcher {
  /** Resolves once polling for the name has started. */
  begin(name: string, address: string): Promise<void>;
  seenMs(): Promise<number>;
  stop(): Promise<void>;
}

/** `enter` is the command prefix of the host; empty for this one. */
export function startNameWatcher(enter: readonly string[] = []): NameWatcher {
  const [program = "", ...args] = [
    ...enter,
    process.execPath,
    join(import.meta.dirname, "../lab/name-watch.ts"),
  ];
  const watcher = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  const { stdin, stdout } = watcher;
  const lines = createInterface(stdout)[Symbol.asyncIterator]();
  const line = async () => String((await lines.next()).value);
  return {
    begin: async (name, address) => {
      stdin.write(`${name} ${address}\n`);
      await line();
    },
    seenMs: async () => {
      const text = await line();
      if (!Number.isFinite(Number(text))) throw new Error(`a registration was seen ${text}`);
      return Number(text);
    },
    stop: async () => {
      stdin.end();
      if (watcher.exitCode === null) await once(watcher, "close");
    },
  };
}
