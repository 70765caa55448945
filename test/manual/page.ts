/**
 * Reads the commands of a page of the manual, and the output that it shows. Every `sh` block is a script that a reader
 * can paste:
 *
 *     # on host1, host2                         first line: the hosts; it holds for later blocks as well
 *     heddle kv get color  # after a moment     repeated until its output matches
 *     #> blue                                   standard output and error; "…" is any text, or alone any lines
 *     heddle kv get shape  # fails              the exit status is not 0; `# fails, after a moment` combines both
 *     heddle join heddle1.…                     copied from the output of an earlier command
 *
 * A command continues on indented lines, up to `done`, and in a here-document. Without `#>` lines it only has to
 * succeed. A block that begins with `# not tested: REASON` is left out.
 */

export interface Step {
  readonly host: string;
  readonly command: string;
  /** Empty if the page shows no output. */
  readonly output: readonly string[];
  readonly repeats: boolean;
  readonly fails: boolean;
}

const hostsMark = "# on ";
const outputMark = "#>";

/** Returns the commands in the order in which a reader runs them: a whole block on one host, then on the next. */
export function stepsOf(page: string): readonly Step[] {
  const steps: Step[] = [];
  let hosts = ["host1"];
  for (const [, block = ""] of page.matchAll(/^```sh\n(.*?)\n```$/gms)) {
    if (block.startsWith("# not tested: ")) continue;
    const lines = block.split("\n");
    if (block.startsWith(hostsMark)) hosts = (lines.shift() ?? "").slice(hostsMark.length).split(", ");
    for (const host of hosts) steps.push(...blockSteps(host, lines));
  }
  return steps;
}

function blockSteps(host: string, block: readonly string[]): readonly Step[] {
  const lines = [...block];
  const takeWhile = (wanted: (line: string) => boolean) => {
    const end = lines.findIndex((line) => !wanted(line));
    return lines.splice(0, end === -1 ? lines.length : end);
  };
  const steps: Step[] = [];
  while (lines.length > 0) {
    const parts = [...lines.splice(0, 1), ...takeWhile((line) => /^( |done\b)/.test(line))];
    const delimiter = /<<'?(\w+)/.exec(parts[0] ?? "")?.[1];
    if (delimiter) parts.push(...takeWhile((line) => line !== delimiter), ...lines.splice(0, 1));
    const command = parts.join("\n");
    const output = takeWhile((line) => line.startsWith(outputMark));
    steps.push({
      host,
      command,
      output: output.map((line) => line.slice(outputMark.length)),
      repeats: /# (fails, )?after a moment$/.test(command),
      fails: /# fails(, after a moment)?$/.test(command),
    });
  }
  return steps;
}

/** Ignores empty lines and the width of spaces, because the columns of tables follow their content. */
export function showsOutput(shown: readonly string[], actual: string): boolean {
  const pattern = normalLines(shown).map((line) =>
    line === "…" ? "(?:.*\n)*" : `${line.split("…").map(escaped).join(".*")}\n`,
  );
  const text = normalLines(actual.split("\n")).map((line) => `${line}\n`);
  return new RegExp(`^${pattern.join("")}$`).test(text.join(""));
}

/** Returns the last line of the outputs that a command with "…" stands for, with the options that the reader adds to it. */
export function pasted(command: string, outputs: readonly string[]): string {
  if (!command.includes("…")) return command;
  // The options `--docker-dns` and `--beside-consul` are part of the printed line.
  const [, copied = command, added = ""] =
    /^(.*…\S*(?: --docker-dns| --beside-consul)?)( --[^…]*| {2}# fails)?$/.exec(command) ?? [];
  const line = outputs
    .flatMap((output) => output.split("\n"))
    .findLast((each) => showsOutput([copied], each));
  if (line === undefined) throw new Error(`no earlier command has printed ${command}`);
  return line + added;
}

function normalLines(lines: readonly string[]): readonly string[] {
  return lines.map((line) => line.trim().replace(/\s+/g, " ")).filter((line) => line !== "");
}

function escaped(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
}
