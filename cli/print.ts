/** Prints results to standard output: JSON if requested, otherwise text without control sequences. */
import { printableJson, printableLines } from "../base/files/index.ts";

export function print(options: { readonly json?: boolean }, value: unknown, text: () => string): void {
  process.stdout.write(`${options.json ? printableJson(value) : printableLines(text())}\n`);
}
