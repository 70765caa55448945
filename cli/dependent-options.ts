/**
 * Refuses an option that would have no effect, because it lacks the option on which it depends. The help text declares the
 * dependency, so the two cannot differ: "with --enable: …", "with --once or --dry-run: …", "with --type service or checks: …".
 */
import type { Command } from "commander";
import { FabricError } from "../base/errors/index.ts";

/** @throws CLI_USAGE */
export function assertDependenciesGiven(command: Command): void {
  for (const option of command.options) {
    const [, needed] = /^with (--[\w -]+):/.exec(option.description) ?? [];
    if (needed === undefined || command.getOptionValueSource(option.attributeName()) !== "cli") continue;
    const words = needed.split(/ (?:or )?/);
    const values = words.filter((word) => !word.startsWith("--"));
    const isGiven = command.options.some((other) => {
      const value = command.getOptionValue(other.attributeName());
      return words.includes(other.long ?? "") && (values.length > 0 ? values.includes(value) : value);
    });
    if (!isGiven)
      throw new FabricError("CLI_USAGE", `read the options: ${option.long} needs ${needed}`, {
        fix: `add that, or omit ${option.long}`,
      });
  }
}
