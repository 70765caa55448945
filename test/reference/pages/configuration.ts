/** docs/reference/configuration.md: the keys of the configuration file, which are the options of the processes. */
import { liveOfAgent } from "../../../cli/commands/run.ts";
import { configPath } from "../../../cli/config/configured.ts";
import { roles } from "../../../cli/config/roles.ts";
import { createProgram } from "../../../cli/program.ts";
import { type DescribedOption, describeCommand } from "../../../packaging/described-command.ts";
import { code, document, table } from "../markdown.ts";
import { meaningAndDefault } from "../option-cells.ts";

const withoutKey = ["--help", "--config"];
const applied = ["logLevel", ...Object.keys(liveOfAgent)].map((name) =>
  name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`),
);
/** Keys whose files the process reads again by itself, although their paths are fixed. */
const reread = ["services-dir", "https-cert", "https-key", "https-client-ca", "dns-tls-cert", "dns-tls-key"];

export function page(): string {
  const { subcommands } = describeCommand(createProgram());
  const uses = roles.flatMap((role) =>
    (subcommands.find(({ name }) => name === `heddle ${role}`)?.options ?? [])
      .filter(({ flag }) => !withoutKey.includes(flag))
      .map((option) => ({ role, option })),
  );
  // An option can have another meaning or default in another role.
  const variants = Map.groupBy(uses, ({ option }) => JSON.stringify(option));
  const rows = [...variants.values()].flatMap((same) =>
    same[0]
      ? [
          row(
            same[0].option,
            same.map(({ role }) => role),
          ),
        ]
      : [],
  );
  return document("Configuration keys", "`cli/definitions/`", [
    `\`heddle up\`, \`server\` and \`agent\` read ${code(configPath)}, or the file of \`--config\`. Each key is also a flag: \`log-level\` is \`--log-level\`. A flag overrides an environment variable, which overrides the file. A process skips the keys of other roles. [The guide](../guides/configuration.md) explains the format.`,
    "The section `limits:` has no flags; [limits.md](limits.md) lists its keys.",
    "The key `backup-command` has no flag either. It is a line for the shell that [receives each regular backup](../operations/backups.md#keep-a-copy-elsewhere), and a change needs no restart.",
    "The column **reload** shows the effect of `systemctl reload` or SIGHUP. `yes`: the new value applies; for `upstream` only if it was set at the start. `content`: the files are read again, but a new path needs a restart. `no`: the change needs a restart.",
    table(
      ["key", "type", "meaning", "default", "roles", "reload"],
      rows.toSorted(([a = ""], [b = ""]) => a.localeCompare(b, "en")),
    ),
  ]);
}

function row(option: DescribedOption, ofRoles: readonly string[]): string[] {
  const key = option.flag.slice(2);
  const [meaning, byDefault] = meaningAndDefault(option);
  const reload = applied.includes(key) ? "yes" : reread.includes(key) ? "content" : "no";
  const who = ofRoles.length === roles.length ? "all" : ofRoles.join(", ");
  return [code(key), typeOf(option), meaning, option.takesValue ? byDefault : code("false"), who, reload];
}

function typeOf({ usage, takesValue, repeatable }: DescribedOption): string {
  if (!takesValue) return "boolean";
  const form = code(usage.replace(/^[^<]*<|(\.\.\.)?>$/g, ""));
  return repeatable ? `list of ${form}` : form;
}
