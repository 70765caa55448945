/**
 * Measures commands that ask the local `heddle up`, each in turn with `node -e 0`, from the start of the process to its end. The
 * first round is not counted: it fills the code cache.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Background, ready, run } from "../lab/command.ts";
import { heddleCommand } from "../lab/heddle.ts";
import type { RowSpec } from "./result.ts";

const commands = { kv_get: ["kv", "get", "color"], status: ["status"], policy_ls: ["policy", "ls"] };
/** Multiples of Node's own start. */
const budget = 3;
const rounds = 41;

export async function measureCommands(): Promise<readonly RowSpec[]> {
  const directory = mkdtempSync(join(tmpdir(), "heddle-bench-commands-"));
  const heddle = (...args: readonly string[]) => heddleCommand(...args, "--run-dir", join(directory, "run"));
  const up = new Background(heddle("up", "--no-docker", "--data-dir", join(directory, "data"), "--json"));
  try {
    await ready(up);
    run(heddle("kv", "put", "color", "blue"));
    return Object.entries(commands).map(([name, args]) => {
      const pairs = Array.from({ length: 1 + rounds }, () => ({
        ours: durationMs(heddle(...args)),
        node: durationMs([process.execPath, "-e", "0"]),
      })).slice(1);
      return {
        metric: `${name}_ms`,
        heddle: pairs.map(({ ours }) => ours),
        peers: { node: pairs.map(({ node }) => node) },
        budget,
        isPaired: true,
      };
    });
  } finally {
    await up.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

function durationMs(command: readonly string[]): number {
  const fromMs = performance.now();
  run(command);
  return performance.now() - fromMs;
}
