/**
 * The configuration file as `heddle init` and `heddle join` edit it. They own one block of lines at its end, whose first
 * line names the command that set up the machine. All other lines belong to the operator and keep their meaning. Pure.
 */
import { FabricError } from "../../base/errors/index.ts";
import { type Config, type ConfigEntry, parseConfig } from "../config/parse-config.ts";

/** `server` is `heddle join` with the token of a server. */
export type SetupCommand = "init" | "join" | "server";
export type SettingValues = Readonly<Record<string, string | readonly string[] | undefined>>;

export const labelOf = (command: SetupCommand) =>
  command === "server" ? "`heddle join` for a server" : `\`heddle ${command}\``;
const beginLine = (command: SetupCommand) =>
  `# Begin of the settings of ${labelOf(command)}. You may edit them.`;
const endLine = (command: SetupCommand) => `# End of the settings of ${labelOf(command)}.`;

export class Settings {
  readonly path: string;
  readonly text: string;
  /** The command that wrote the block. */
  readonly owner: SetupCommand | undefined;
  readonly #config: Config;

  /** @throws CLI_USAGE */
  constructor(path: string, text: string) {
    this.path = path;
    this.text = text;
    this.#config = parseConfig(path, text);
    this.owner = (["init", "join", "server"] as const).find((command) => text.includes(beginLine(command)));
  }

  get keys(): readonly string[] {
    return this.#config.entries.map(({ key }) => key);
  }

  /** Returns a list with spaces between its values, as the file may also have it. */
  value(key: string): string | undefined {
    const value = this.#entry(key)?.value;
    return typeof value === "object" ? value.join(" ") : value;
  }

  /** Returns the place of a key for a message. */
  place(key: string): string {
    return `${this.path}, line ${this.#entry(key)?.line}`;
  }

  /** Returns true if the operator has set the key outside of the block. */
  isOperators(key: string): boolean {
    const line = this.#entry(key)?.line;
    if (line === undefined) return false;
    const { begin, end } = this.#block();
    return line - 1 < begin || line - 1 > end;
  }

  /**
   * Returns the settings with these values in the block. An undefined value changes nothing.
   * @throws CLI_SETUP_REFUSED if the operator has set another value outside of the block, CLI_USAGE
   */
  with(command: SetupCommand, values: SettingValues): Settings {
    const changed = Object.entries(values).filter(
      ([key, value]) => value !== undefined && !this.#has(key, value),
    );
    const [key, value] = changed.find(([key]) => this.isOperators(key)) ?? [];
    if (key !== undefined)
      throw refused(
        command,
        `${this.place(key)} sets ${key} to another value than ${value}; remove that line`,
      );
    let settings: Settings = changed.length > 0 || this.owner === undefined ? this.inPlainLines() : this;
    if (this.owner === undefined) {
      const before = settings.text === "" ? "" : `${settings.text.replace(/\n?$/, "\n")}\n`;
      settings = new Settings(this.path, `${before}${beginLine(command)}\n${endLine(command)}\n`);
    } else if ((this.owner === "join") !== (command === "join"))
      settings = settings.#handOver(this.owner, command);
    for (const [key, value] of Object.entries(values))
      if (value !== undefined && !settings.#has(key, value)) settings = settings.#set(key, value);
    return settings;
  }

  /** Returns the same settings in a form to which lines can be added: not as JSON, not indented, and without the end marker `...`. */
  inPlainLines(): Settings {
    const lines = this.text.split(/\n|\r(?!\n)/).filter((line) => !/^\.\.\.(?:\s|$)/.test(line));
    const first = lines.find((line) => !/^(?:%|(?:---)?\s*(?:#|$))/.test(line)) ?? "";
    const isJson = /^(?:---)?\s*\{/.test(first);
    const indent = new RegExp(`^[ \\t\\u00a0]{0,${first.length - first.trimStart().length}}`);
    const plain = isJson
      ? [...lines.filter((line) => /^\s*#/.test(line)), ...linesOf(this.#config), ""]
      : lines.map((line) => line.replace(indent, ""));
    return new Settings(this.path, plain.join("\n"));
  }

  /** Returns the text with only the operator's lines. */
  withoutBlock(): string {
    const { begin, end } = this.#block();
    return this.text
      .split("\n")
      .filter((_, at) => at < begin || at > end)
      .join("\n");
  }

  /** Returns the settings of a node that becomes a server, or the reverse. */
  #handOver(owner: SetupCommand, command: SetupCommand): Settings {
    const { begin, end } = this.#block();
    const isOutdated = (line: string, at: number) =>
      command === "join" && at > begin && at < end && /^(?:grpc|acl|acl-initial-token-file): *\S/.test(line);
    const kept = this.text.split("\n").filter((line, at) => !isOutdated(line, at));
    const text = kept.join("\n").replace(beginLine(owner), beginLine(command));
    return new Settings(this.path, text.replace(endLine(owner), endLine(command)));
  }

  #has(key: string, value: string | readonly string[]): boolean {
    return [value].flat().join(" ") === this.value(key);
  }

  #set(key: string, value: string | readonly string[]): Settings {
    const lines = this.text.split("\n");
    const line = this.#entry(key)?.line;
    const at = line === undefined ? this.#block().end : line - 1;
    // A value continues on indented lines, or as a list.
    const rest = lines.slice(at + 1).findIndex((each) => !/^(?:\s+\S|- )/.test(each));
    lines.splice(at, line === undefined ? 0 : 1 + Math.max(0, rest), `${key}: ${JSON.stringify(value)}`);
    return new Settings(this.path, lines.join("\n"));
  }

  /** Returns the indexes of the first and last line. A block without its last line reaches to the end of the file. */
  #block(): { readonly begin: number; readonly end: number } {
    const { owner } = this;
    if (owner === undefined) return { begin: -1, end: -1 };
    const lines = this.text.trimEnd().split("\n");
    const end = lines.findIndex((line) => line.includes(endLine(owner)));
    return {
      begin: lines.findIndex((line) => line.includes(beginLine(owner))),
      end: end === -1 ? lines.length : end,
    };
  }

  #entry(key: string): ConfigEntry | undefined {
    return this.#config.entries.find((entry) => entry.key === key);
  }
}

function linesOf({ entries, limits }: Config): readonly string[] {
  const lineOf = ({ key, value }: ConfigEntry) => `${key}: ${JSON.stringify(value)}`;
  return [
    ...entries.map(lineOf),
    ...(limits.length > 0 ? ["limits:"] : []),
    ...limits.map((each) => `  ${lineOf(each)}`),
  ];
}

/** Returns the error of a command that has changed nothing. */
export function refused(command: SetupCommand, why: string): FabricError {
  const operation = command === "init" ? "set up a new fabric" : "join the fabric";
  return new FabricError("CLI_SETUP_REFUSED", `${operation}: ${why}`);
}
