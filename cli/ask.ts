/** Asks the person at the terminal a question. */
import { createInterface } from "node:readline/promises";

/** Returns the answer without its outer spaces; undefined if there is no terminal, and "" after Ctrl+C or Ctrl+D. */
export async function ask(question: string): Promise<string | undefined> {
  if (!process.stdin.isTTY) return undefined;
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  try {
    return (await terminal.question(question).catch(() => "")).trim();
  } finally {
    terminal.close();
  }
}
