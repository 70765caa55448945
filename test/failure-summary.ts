/**
 * Describes failures in a few lines each, for the end of a failed run. CI systems show the end of the output, where the process logs of
 * one failure would otherwise hide the others.
 */
import { stripVTControlCharacters } from "node:util";
import type { SerializedError, TestModule } from "vitest/node";

const excerptCharactersMax = 400;
const outputCharactersMax = 40_000;

export function failuresOf(file: TestModule): string[] {
  return describeErrors(file, entriesOf);
}

/** Returns the errors with their stacks, and with the process logs that they carry. */
export function outputOf(file: TestModule): string {
  const inFull = ({ message, stack, diff, cause }: SerializedError): string[] => [
    ...(stack?.includes(message) ? [stack] : [message, stack ?? ""]),
    ...(typeof diff === "string" ? [diff] : []),
    ...(cause ? inFull(cause) : []),
  ];
  const entries = describeErrors(file, (title, errors) =>
    errors.map((error) => `${[title, ...inFull(error)].join("\n")}\n`),
  );
  return bothEnds(stripVTControlCharacters(entries.join("")), outputCharactersMax);
}

function describeErrors(file: TestModule, describe: typeof entriesOf): string[] {
  const title = (name: string) => `${file.relativeModuleId} > ${name}`;
  return [
    ...describe(file.relativeModuleId, file.errors()),
    ...[...file.children.allSuites()].flatMap((suite) => describe(title(suite.fullName), suite.errors())),
    ...[...file.children.allTests("failed")].flatMap((test) =>
      describe(title(test.fullName), test.result().errors ?? []),
    ),
  ];
}

export function entriesOf(title: string, errors: readonly SerializedError[]): string[] {
  return errors.map(({ message, diff, stack }) => {
    const place = /[\w.-]+\.test\.ts:\d+/.exec(stack ?? "")?.[0];
    const details = [place, message, diff].filter((text) => typeof text === "string");
    return `- ${[title, ...details.map(excerpt)].join("\n    ")}\n`;
  });
}

function excerpt(text: string): string {
  return bothEnds(stripVTControlCharacters(text).replace(/\s+/g, " "), excerptCharactersMax);
}

/** Keeps both ends of a long text: the cause stands before or after the logs. */
function bothEnds(text: string, charactersMax: number): string {
  const half = charactersMax / 2;
  return text.length <= charactersMax ? text : `${text.slice(0, half)} … ${text.slice(-half)}`;
}
