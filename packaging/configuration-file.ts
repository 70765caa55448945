/**
 * `/etc/heddle/heddle.yaml`: every option of `up`, `server` and `agent`, explained and commented out,
 * generated from their definitions. Keys are the flags' names.
 */

import { printQuantity } from "../base/text/index.ts";
import { boundsOf } from "../cli/config/limit-settings.ts";
import { roles } from "../cli/config/roles.ts";
import { settableLimits } from "../cli/config/settable-limits.ts";
import type { DescribedCommand, DescribedOption } from "./described-command.ts";

/** Options that exist only on the command line. */
const withoutKey = ["--help", "--json", "--config"];
const width = 100;

export function configurationFile(program: DescribedCommand): string {
  const described = new Map<string, { readonly option: DescribedOption; readonly roles: string[] }[]>();
  for (const role of roles) {
    const command = program.subcommands.find(({ name }) => name === `${program.name} ${role}`);
    for (const option of command?.options ?? []) {
      if (withoutKey.includes(option.flag) || option.flag.startsWith("--no-")) continue;
      const variants = described.get(option.flag) ?? [];
      described.set(option.flag, variants);
      const same = variants.find((each) => each.option.description === option.description);
      if (same) same.roles.push(role);
      else variants.push({ option, roles: [role] });
    }
  }
  const entries = [...described.values()].map((variants) => {
    const [first] = variants;
    if (!first) return "";
    const texts = variants.flatMap((each) =>
      wrapped(`${each.roles.join(", ")}: ${each.option.description}`).map((line) => `# ${line}`),
    );
    return [...texts, `#${first.option.flag.slice(2)}: ${example(first.option)}`].join("\n");
  });
  const limits = settableLimits.flatMap((limit) => [
    ...wrapped(`${limit.roles.join(", ")}: ${limit.meaning} From ${boundsOf(limit)}.`).map(
      (line) => `#  # ${line}`,
    ),
    `#  ${limit.key}: ${printQuantity(limit.default, limit.unit)}`,
  ]);
  return `# Options of heddle ${roles.join(", ")}; a flag on the command line wins. \`man heddle\` has the same list.
# Uncomment a key to set it. An option that may be repeated takes a list: [a, b].

${entries.join("\n\n")}

# Limits, with their defaults. Uncomment the next line too. A change needs a restart.
#limits:
${limits.join("\n")}
`;
}

/** Returns the option's default, or its value placeholder from the help text. */
function example({ takesValue, repeatable, defaultValue, usage }: DescribedOption): string {
  if (!takesValue) return "true";
  const form = /[<[]([^>\]]*)[>\]]$/.exec(usage)?.[1]?.replace("...", "") ?? "";
  const value = JSON.stringify(defaultValue ?? form.toUpperCase());
  return repeatable ? `[${value}]` : value;
}

function wrapped(text: string): readonly string[] {
  const lines = [""];
  for (const word of text.split(" ")) {
    const last = lines.at(-1) ?? "";
    if (last !== "" && last.length + word.length >= width) lines.push(`  ${word}`);
    else lines[lines.length - 1] = last === "" ? word : `${last} ${word}`;
  }
  return lines;
}
