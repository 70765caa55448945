/** Judges Heddle's units by a machine's journal. systemd restarts a unit at once, so only the journal still shows a crash. */
import { constants } from "node:os";
import { type End, ProcessJudge } from "./process-health.ts";

export const units = ["heddle.service", "heddle-agent.service", "heddle-server.service"];

/** Fields of systemd.journal-fields(7). A message with control characters is an array of bytes. */
interface Entry {
  readonly MESSAGE?: string | readonly number[] | null;
  readonly _SYSTEMD_INVOCATION_ID?: string;
  /** systemd's own entries about a unit have the following fields. */
  readonly INVOCATION_ID?: string;
  readonly COMMAND?: string;
  readonly EXIT_CODE?: string;
  readonly EXIT_STATUS?: string;
}

/** The arguments of `journalctl` for the input of `faultsInJournal`. */
export const journalQuery = [
  ...units.map((unit) => `--unit=${unit}`),
  "--all",
  "--output=json",
  "--output-fields=MESSAGE,_SYSTEMD_INVOCATION_ID,INVOCATION_ID,COMMAND,EXIT_CODE,EXIT_STATUS",
];

export function faultsInJournal(journal: string): string[] {
  const entries = journal
    .split("\n")
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as Entry);
  const faults: string[] = [];
  for (const ofRun of Map.groupBy(
    entries,
    (each) => each.INVOCATION_ID ?? each._SYSTEMD_INVOCATION_ID,
  ).values()) {
    const judge = new ProcessJudge((fault) => faults.push(fault));
    const output = ofRun
      .filter((each) => each.INVOCATION_ID === undefined)
      .map(({ MESSAGE }) => `${typeof MESSAGE === "string" ? MESSAGE : Buffer.from(MESSAGE ?? [])}\n`)
      .join("");
    judge.read(output);
    const exit = ofRun.find(({ COMMAND, EXIT_CODE }) => COMMAND === "ExecStart" && EXIT_CODE);
    if (exit) judge.ended(endOf(exit), output);
  }
  return faults;
}

function endOf({ EXIT_CODE, EXIT_STATUS }: Entry): End {
  const status = Number(EXIT_STATUS);
  if (EXIT_CODE === "exited") return { status };
  return {
    signal: Object.entries(constants.signals).find(([, number]) => number === status)?.[0] ?? `${status}`,
  };
}
