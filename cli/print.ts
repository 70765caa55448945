/** Prints results to standard output: JSON if requested, otherwise text without control sequences. */

import { fchmodSync, fstatSync } from "node:fs";
import { printableJson, printableLines } from "../base/files/index.ts";
import type { InstallAction } from "../plugins/index.ts";

export function print(
  options: { readonly json?: boolean },
  value: unknown,
  text: () => string,
  stream: NodeJS.WritableStream = process.stdout,
): void {
  stream.write(`${options.json ? printableJson(value) : printableLines(text())}\n`);
}

/** Prints a secret alone on standard output, so that `> FILE` saves a usable file. The advice goes to standard error. */
export function printSecret(
  options: { readonly json?: boolean },
  value: { readonly token: string },
  advice: string,
): void {
  print(options, value, () => value.token);
  if (!options.json) process.stderr.write(`\n${printableLines(advice)}\n`);
}

/** Prints the completed or planned changes of an installation. */
export function printActions(
  options: { readonly json?: boolean },
  actions: readonly (InstallAction & { readonly change?: string })[],
): void {
  const lines = actions.map(
    ({ kind, path, change }) => `${kind.padEnd(7)}${path}${change ? `  ${change}` : ""}`,
  );
  print(options, actions, () => lines.join("\n") || "nothing to do");
}

/** Call it before a secret is written: the shell creates the file of `>` readable by all users. */
export function keepPrivate(fd = 1): void {
  try {
    if (fstatSync(fd).isFile()) fchmodSync(fd, 0o600);
  } catch {
    process.stderr.write(
      "heddle: the output has secrets, and its file has another owner; run `chmod 600` on it\n",
    );
  }
}
