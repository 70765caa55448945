/**
 * The configuration file of `up`, `server` and `agent`. Its keys are the names of the flags, so a new option needs no code
 * here. Precedence: flag, environment variable, file, default. One file can serve several roles; keys of other roles are
 * skipped.
 */
import { type Command, InvalidArgumentError, type Option } from "commander";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { readText } from "../../base/files/index.ts";
import { readLimits } from "./limit-settings.ts";
import { nearest } from "./nearest.ts";
import { type Config, type ConfigEntry, configError, parseConfig, switchOf } from "./parse-config.ts";
import { backupCommandKey, isRole } from "./roles.ts";
import { settableLimits } from "./settable-limits.ts";

const ownOptions: readonly string[] = ["config"];

export class ConfigFile {
  readonly path: string;
  readonly #entries: readonly ConfigEntry[];
  readonly #limits: readonly ConfigEntry[];

  /** @throws FILES_READ_FAILED, CLI_USAGE */
  static read(path: string): ConfigFile {
    return new ConfigFile(path, parseConfig(path, readText("", path)));
  }

  private constructor(path: string, { entries, limits }: Config) {
    this.path = path;
    this.#entries = entries;
    this.#limits = limits;
    const command = entries.find(({ key }) => key === backupCommandKey);
    if (command && typeof command.value !== "string")
      throw configError(
        path,
        command.line,
        `${backupCommandKey}: expected one line for the shell, not a list`,
      );
  }

  get keys(): readonly string[] {
    return this.#entries.map(({ key }) => key);
  }

  /** Returns the text of a key that every role has. */
  text(key: string): string | undefined {
    const value = this.#entries.find((entry) => entry.key === key)?.value;
    return typeof value === "string" ? value : undefined;
  }

  /** Returns the values that neither a flag nor a variable sets, by commander's names, and `limits`. @throws CLI_USAGE */
  flagsFor(command: Command): Readonly<Record<string, unknown>> {
    const known = new Set(
      (command.parent?.commands ?? [command])
        .filter(isRole)
        .flatMap(({ options }) => options.map((option) => option.name()))
        .filter((name) => !ownOptions.includes(name)),
    ).add(backupCommandKey);
    const flags: Record<string, unknown> = {};
    for (const entry of this.#entries) {
      if (!known.has(entry.key)) throw this.#unknown(entry, [...known]);
      const option = command.options.find((each) => each.name() === entry.key);
      if (!option) continue;
      const name = option.attributeName();
      const source = command.getOptionValueSource(name);
      const value = this.#valueOf(command, option, entry);
      // A key such as `no-fast-path` wins against its opposite, wherever that stands.
      if (flags[name] === false) continue;
      if (value !== undefined && (source === undefined || source === "default")) flags[name] = value;
    }
    const limits = readLimits(this.#limits, command.name(), (line, why) => configError(this.path, line, why));
    return Object.keys(limits).length === 0 ? flags : { ...flags, limits };
  }

  /** Adds path and line to an error about a flag that the file sets. */
  located(error: unknown, flags: Readonly<Record<string, unknown>>, command: Command): unknown {
    if (!isFabricError(error) || error.message.includes(this.path)) return error;
    const named = new Set([...error.message.matchAll(/--([a-z][a-z-]*)/g)].map((match) => match[1]));
    const entry = this.#entries.find(({ key }) => {
      const option = command.options.find((each) => each.name() === key);
      return named.has(key) && option !== undefined && Object.hasOwn(flags, option.attributeName());
    });
    if (!entry) return error;
    return new FabricError(error.code, `${this.path}, line ${entry.line}: ${error.message}`, {
      cause: error,
      details: { ...error.details, path: this.path, line: entry.line },
    });
  }

  #unknown({ key, line }: ConfigEntry, known: readonly string[]): FabricError {
    if (settableLimits.some((limit) => limit.key === key))
      return configError(this.path, line, `${key} is a limit; indent it below a line \`limits:\``);
    const meant = nearest(key, [...known, "limits"]);
    return configError(
      this.path,
      line,
      `unknown option ${JSON.stringify(key)}; ${meant ? `did you mean ${meant}?` : "see `heddle up --help`"}`,
    );
  }

  /** Returns undefined if the line has no effect. */
  #valueOf(command: Command, option: Option, { key, line, value }: ConfigEntry): unknown {
    const fail = (why: string, cause?: unknown) => configError(this.path, line, `${key}: ${why}`, cause);
    const takesValue = option.required || option.optional;
    const opposite = command.options.find((each) => each.negate && each.name() === `no-${key}`);
    const isOn = typeof value === "string" ? switchOf(value) : undefined;
    if (!takesValue) {
      if (isOn === undefined) throw fail("expected true or false");
      if (option.negate) return isOn ? false : undefined;
      return isOn || opposite ? isOn : undefined;
    }
    if (opposite && isOn !== undefined) return isOn ? undefined : false;
    if (option.variadic)
      return typeof value === "string"
        ? value
            .trim()
            .split(/\s+/)
            .map((word) => word.replace(/,$/, ""))
            .filter(Boolean)
        : value;
    if (typeof value !== "string") throw fail("expected one value, not a list");
    try {
      return option.parseArg ? option.parseArg(value, undefined) : value;
    } catch (cause) {
      if (cause instanceof InvalidArgumentError) throw fail(cause.message, cause);
      throw cause;
    }
  }
}
