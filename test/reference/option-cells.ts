/** Table cells of an option or argument, for the pages of commands and of the configuration. */
import type { DescribedOption } from "../../packaging/described-command.ts";
import { code, prose } from "./markdown.ts";

/** A default that depends on the host or on other options stands at the end of the description; it moves to its cell. */
export function meaningAndDefault({
  description,
  defaultValue,
  choices = [],
  required,
  variable,
}: Pick<DescribedOption, "description"> & Partial<DescribedOption>): [meaning: string, byDefault: string] {
  const [, text = description, described = ""] = /^(.*) \(default: ([^()]*)\)$/.exec(description) ?? [];
  const meaning = [
    prose(text),
    ...(choices.length > 0 ? [`one of ${choices.map(code).join(", ")}`] : []),
    ...(required ? ["required"] : []),
    ...(variable === undefined ? [] : [`variable ${code(variable)}`]),
  ];
  return [meaning.join("; "), defaultValue === undefined ? prose(described) : code(defaultValue)];
}
