/** Runs a command with its configuration file. Without a file, the code that reads it is not loaded. */
import { existsSync } from "node:fs";
import type { Command } from "commander";
import type { ConfigFile } from "./config-file.ts";

export const configPath = "/etc/heddle/heddle.yaml";

/** Reads the file of `--config`, or else the default one if it exists. @throws FILES_READ_FAILED, CLI_USAGE */
export async function configFileOf(given: {
  readonly config?: string | undefined;
}): Promise<ConfigFile | undefined> {
  const path = given.config ?? (existsSync(configPath) ? configPath : undefined);
  return path === undefined ? undefined : (await import("./config-file.ts")).ConfigFile.read(path);
}

/** Reads the file again and passes on the flags that a restart would use. @throws as `configured` */
export type Reread<T> = <R>(use: (flags: T) => R) => Promise<R>;

/** @throws CLI_USAGE, FILES_READ_FAILED, and what `run` throws, with the line of the file that caused it */
export async function configured<T extends object>(
  command: Command,
  run: (flags: T, reread: Reread<T>) => Promise<void>,
): Promise<void> {
  const { config, ...given } = command.opts<T & { readonly config?: string }>();
  const reread: Reread<T> = async (use) => {
    const file = await configFileOf({ config });
    if (!file) return use(given as T);
    const flags = file.flagsFor(command);
    try {
      return await use({ ...(given as T), ...flags });
    } catch (error) {
      throw file.located(error, flags, command);
    }
  };
  await reread((flags) => run(flags, reread));
}
