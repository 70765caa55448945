/**
 * Brings rendered texts to disk: writes them beside the old files, checks them, replaces all or none, and reloads once. Does
 * nothing if no text changed.
 *
 * After a crash between two files, or before the reload, the next call completes both: it compares with the disk, and a file
 * beside each replaced one says that the reload is still to come.
 */
import { FabricError } from "../../base/errors/index.ts";
import { losslessBytes } from "../../base/files/index.ts";
import type { Files } from "../evaluate/evaluate.ts";
import { planFiles } from "./plan-files.ts";
import { runCheck, runReload } from "./shell-command.ts";
import { removeLeftovers, StagedFile } from "./staged-file.ts";

export interface PublishCommands {
  readonly check?: string;
  readonly reload?: string;
}

export interface Published {
  readonly changed: readonly string[];
  readonly isReloaded: boolean;
}

/** Stands for the new file in a check command. */
const newFile = "{}";

/** @throws FILES_WRITE_FAILED, RENDER_CHECK_FAILED, RENDER_FILE_CHANGED (no file was changed), RENDER_RELOAD_FAILED (files were replaced) */
export async function publishFiles(texts: Files, { check, reload }: PublishCommands): Promise<Published> {
  const files = new Map(Object.keys(texts).map((path) => [path, new StagedFile(path)]));
  const found = new Map([...files].map(([path, file]) => [path, file.find()]));
  const { changed, needsReload } = planFiles(texts, found);
  const changing = [...files].filter(([path]) => changed.includes(path));
  const bytesOf = (path: string) => losslessBytes(texts[path] ?? "");
  removeLeftovers([...files.values()]);
  try {
    for (const [path, file] of changing) file.stage(bytesOf(path));
    if (check !== undefined && changing.length > 0)
      await checkStaged(
        check,
        changing.map(([, file]) => file),
      );
    for (const [path, file] of changing) assertUntouched(file, [found.get(path)?.content, bytesOf(path)]);
    replaceAll(changing.map(([, file]) => file));
  } finally {
    for (const [, file] of changing) file.tidy();
  }
  if (needsReload && reload !== undefined) await runReload(reload);
  if (needsReload) for (const file of files.values()) file.reloaded();
  return { changed, isReloaded: needsReload && reload !== undefined };
}

/** Protects an edit that was saved during the check. A missing file equals an empty one. @throws RENDER_FILE_CHANGED */
function assertUntouched(file: StagedFile, expected: readonly (Uint8Array | undefined)[]): void {
  const content = Buffer.from(file.find().content ?? "");
  if (expected.some((each) => content.equals(Buffer.from(each ?? "")))) return;
  throw new FabricError(
    "RENDER_FILE_CHANGED",
    `replace ${file.path}: another program changed it meanwhile; render again, and run one renderer per file`,
  );
}

async function checkStaged(check: string, files: readonly StagedFile[]): Promise<void> {
  if (!check.includes(newFile)) {
    for (const file of files) file.holdPlace();
    return runCheck(
      check,
      files.map(({ staged, path }) => ({ from: staged, over: path })),
    );
  }
  const [file, ...others] = files;
  if (file === undefined || others.length > 0)
    throw new FabricError(
      "RENDER_CHECK_FAILED",
      `check by \`${check}\`: {} stands for one file, and ${files.length} changed; leave it out, and the check finds the new files in place`,
    );
  await runCheck(check.replaceAll(newFile, `'${file.staged.replaceAll("'", "'\\''")}'`), []);
}

/** @throws FILES_WRITE_FAILED; all files are the previous ones then */
function replaceAll(files: readonly StagedFile[]): void {
  const done: StagedFile[] = [];
  try {
    for (const file of files) {
      file.replace({ keepsOld: files.length > 1 });
      done.push(file);
    }
  } catch (error) {
    for (const file of done) file.restore();
    throw error;
  }
}
