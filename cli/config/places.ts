/**
 * Finds the sockets and data of the processes on this host. The configuration file applies if neither a flag nor a variable
 * is set. `down` always reads the file, because it stops and purges the processes that were started with it. Other commands
 * read it only if they find no process in the default place, so that a usual call reads no file.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { FabricError, isFabricError } from "../../base/errors/index.ts";
import { configPath } from "./configured.ts";

const places = { runDir: "run-dir", dataDir: "data-dir" } as const;
/** The sockets of an agent and of a separate server. */
const sockets = ["api.sock", "server.sock"];

export async function findPlaces(command: Command): Promise<void> {
  const { runDir, config } = command.opts<{ readonly runDir?: string; readonly config?: string }>();
  const isDown = command.name() === "down";
  const path = config ?? configPath;
  if (runDir === undefined || (config === undefined && !existsSync(path))) return;
  if (!isDown && sockets.some((name) => existsSync(join(runDir, name)))) return;
  const { ConfigFile } = await import("./config-file.ts");
  try {
    const file = ConfigFile.read(path);
    for (const [name, key] of Object.entries(places)) {
      const value = file.text(key);
      if (value !== undefined && command.getOptionValueSource(name) === "default")
        command.setOptionValueWithSource(name, value, "config");
    }
  } catch (error) {
    // The file can be private because of its secrets; other users get the default places.
    if (
      isDown &&
      isFabricError(error, "FILES_READ_FAILED") &&
      (error.cause as NodeJS.ErrnoException)?.code === "EACCES"
    )
      throw new FabricError("CLI_PERMISSION", `read ${path}: permission denied; run the command as root`, {
        cause: error,
      });
    if (isDown || !isFabricError(error, "FILES_READ_FAILED")) throw error;
  }
}
