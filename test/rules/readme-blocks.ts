/** Reads the commands in the `sh` blocks of README.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "./source-files.ts";

export const readmeText = readFileSync(join(projectRoot, "README.md"), "utf8");

/** The lines of each block, without those for other machines, which test/long/readme-machines.test.ts follows. */
export const readmeBlocks: readonly (readonly string[])[] = [
  ...readmeText.matchAll(/^```sh\n(?!# on )(.*?)^```$/gms),
].map((match) => (match[1] ?? "").trimEnd().split("\n"));

/** In the order of the page. */
export const [startBlock = [], testBlock = [], tryBlock = []] = readmeBlocks;

/** The command that removes everything, which the text below the blocks names. */
export const endCommand = "cli/heddle down --purge";
