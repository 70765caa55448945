/** Runs a command with its configuration file. Without a file, the code that reads it is not loaded. */
import { existsSync } from "node:fs";
import type { Command } from "commander";

export const configPath = "/etc/heddle/heddle.yaml";

/** Reads the file again and passes on the flags that a restart would use. @throws as `configured` */
export type Reread<T> = <R>(use: (flags: T) => R) => Promise<R>;

/** @throws CLI_USAGE, FILES_READ_FAILED, and what `run` throws, with the line of the file that caused it */
export async function configured<T extends object>(
  command: Command,
  run: (flags: T, reread: Reread<T>) => Promise<void>,
): Promise<void> {
  const { config, ...given } = command.opts<T & { readonly config?: string }>();
  const reread: Reread<T> = async (use) => {
    const path = config ?? (existsSync(configPath) ? configPath : undefined);
    if (path === undefined) return use(given as T);
    const { ConfigFile } = await import("./config-file.ts");
    const file = ConfigFile.read(path);
    const flags = file.flagsFor(command);
    try {
      return await use({ ...(given as T), ...flags });
    } catch (error) {
      throw file.located(error, flags, command);
    }
  };
  await reread((flags) => run(flags, reread));
}
