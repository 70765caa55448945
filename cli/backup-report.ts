/**
 * Tells the local server how a complete backup ended, for the status of the fabric. A report that fails is only noted,
 * because it must neither fail a good backup nor hide the error of a bad one.
 */
import { resolve } from "node:path";
import type { BackupOutcome } from "../api/index.ts";
import { messageOf } from "../base/errors/index.ts";
import { printable } from "../base/files/index.ts";
import { connectServer } from "./connection.ts";
import type { RemoteOptions } from "./options.ts";

const errorCharsMax = 500;

/** Runs `save` and reports its outcome. A failure counts only with `everyMs`: otherwise a person has seen it. */
export async function reportingBackup<T>(
  options: RemoteOptions,
  { file, everyMs }: { readonly file: string; readonly everyMs: number | undefined },
  save: () => Promise<T>,
): Promise<T> {
  const report = (ending: Pick<BackupOutcome, "error">) =>
    connectServer(options).send(
      "POST",
      "/v1/heddle/backups",
      JSON.stringify({ file: resolve(file), everyMs, ...ending }),
    );
  const saved = await save().catch(async (error: unknown) => {
    if (everyMs !== undefined)
      await report({ error: messageOf(error).slice(0, errorCharsMax) }).catch(() => undefined);
    throw error;
  });
  await report({}).catch((error: unknown) =>
    process.stderr.write(
      `heddle: the backup is good, but the status may lack it: ${printable(messageOf(error))}\n`,
    ),
  );
  return saved;
}
