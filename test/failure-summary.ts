/**
 * Describes failures in a few lines each, for the end of a failed run. CI systems show the end of the output, where the process logs of
 * one failure would otherwise hide the others.
 */
import { stripVTControlCharacters } from "node:util";
import type { SerializedError, TestModule } from "vitest/node";

const excerptCharactersMax = 400;

export function failuresOf(file: TestModule): string[] {
  const title = (name: string) => `${file.relativeModuleId} > ${name}`;
  return [
    ...entriesOf(file.relativeModuleId, file.errors()),
    ...[...file.children.allSuites()].flatMap((suite) => entriesOf(title(suite.fullName), suite.errors())),
    ...[...file.children.allTests("failed")].flatMap((test) =>
      entriesOf(title(test.fullName), test.result().errors ?? []),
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

/** Keeps both ends of a long text: the cause stands before or after the logs. */
function excerpt(text: string): string {
  const line = stripVTControlCharacters(text).replace(/\s+/g, " ");
  const half = excerptCharactersMax / 2;
  return line.length <= excerptCharactersMax ? line : `${line.slice(0, half)} … ${line.slice(-half)}`;
}
