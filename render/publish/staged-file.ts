/**
 * Replaces one file in steps, so that several files can be checked first and then replaced together. The new text lies beside
 * the old file until then, and grants the same access. Symbolic links stay, and the file that they name is replaced. A file
 * with several hard links is overwritten in place, because a rename would leave its other names with the old text.
 *
 * Names begin with a dot, so that programs which read a whole directory skip them. They are unique, so that of two renderers
 * neither can install a text that only the other one has checked.
 */
import { randomBytes } from "node:crypto";
import {
  chmodSync,
  closeSync,
  existsSync,
  fsyncSync,
  ftruncateSync,
  linkSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { FabricError } from "../../base/errors/index.ts";
import { systemReason } from "../../base/files/index.ts";
import { copyAccess } from "./copy-access.ts";
import type { FoundFile } from "./plan-files.ts";

const newFileMode = 0o644;
const linksMax = 40;

export class StagedFile {
  /** Where a symbolic link leads. */
  readonly path: string;
  readonly #owner = `${process.pid}-${randomBytes(4).toString("hex")}`;
  #isPlaceholder = false;
  /** The previous content of a file that was overwritten in place. */
  #overwritten: Uint8Array | undefined;

  /** @throws FILES_WRITE_FAILED */
  constructor(path: string) {
    this.path = attempt(path, () => realPath(path));
  }

  /** The new text until it replaces the old one. */
  get staged(): string {
    return this.#beside("new");
  }

  /** @throws FILES_WRITE_FAILED */
  find(): FoundFile {
    return attempt(this.path, () => {
      const stat = statSync(this.path, { throwIfNoEntry: false });
      if (stat && !stat.isFile() && !stat.isDirectory())
        throw Object.assign(new Error("it is a device, pipe or socket"), { code: "EINVAL" });
      return {
        content: stat && readFileSync(this.path),
        isReloadPending: existsSync(this.#beside("reload")),
      };
    });
  }

  /** @throws FILES_WRITE_FAILED */
  stage(content: Uint8Array): void {
    attempt(this.path, () => {
      writeFileSync(this.staged, content, { mode: 0o600, flag: "wx", flush: true });
      if (existsSync(this.path)) copyAccess(this.path, this.staged);
      else chmodSync(this.staged, newFileMode);
    });
  }

  /** Makes an empty file where there is none, because nothing can be mounted over a missing one. @throws FILES_WRITE_FAILED */
  holdPlace(): void {
    if (existsSync(this.path)) return;
    attempt(this.path, () => writeFileSync(this.path, "", { flag: "a" }));
    this.#isPlaceholder = true;
  }

  /**
   * Until `reloaded`, also after a crash, the program is known to need a reload. `keepsOld` allows `restore`. @throws
   * FILES_WRITE_FAILED
   */
  replace({ keepsOld }: { readonly keepsOld: boolean }): void {
    attempt(this.path, () => {
      writeFileSync(this.#beside("reload"), "");
      const old = this.#isPlaceholder ? undefined : statSync(this.path, { throwIfNoEntry: false });
      if (old && old.nlink > 1) {
        this.#overwritten = overwrite(this.path, readFileSync(this.staged));
        return;
      }
      // Again, because the access may have changed during the check.
      if (old) copyAccess(this.path, this.staged);
      if (old && keepsOld) linkSync(this.path, this.#beside("old"));
      renameSync(this.staged, this.path);
      this.#isPlaceholder = false;
      flushDirectory(dirname(this.path));
    });
  }

  /** Undoes `replace`. */
  restore(): void {
    if (this.#overwritten) overwrite(this.path, this.#overwritten);
    else if (existsSync(this.#beside("old"))) renameSync(this.#beside("old"), this.path);
    else rmSync(this.path, { force: true });
    rmSync(this.#beside("reload"), { force: true });
  }

  /** Removes what is left of `stage` and `replace`, except the note about the reload. */
  tidy(): void {
    const isUnused = this.#isPlaceholder && statSync(this.path, { throwIfNoEntry: false })?.size === 0;
    if (isUnused) rmSync(this.path, { force: true });
    this.#isPlaceholder = false;
    for (const part of ["new", "old"] as const) rmSync(this.#beside(part), { force: true });
  }

  reloaded(): void {
    rmSync(this.#beside("reload"), { force: true });
  }

  #beside(part: "new" | "old" | "reload"): string {
    const suffix = part === "reload" ? part : `${part}-${this.#owner}`;
    return join(dirname(this.path), `.${basename(this.path)}.heddle-${suffix}`);
  }
}

/** Removes the temporary files that killed renderers left beside these files. */
export function removeLeftovers(files: readonly StagedFile[]): void {
  for (const directory of new Set(files.map(({ path }) => dirname(path)))) {
    try {
      for (const name of readdirSync(directory)) {
        const pid = /^\..+\.heddle-(?:new|old)-(\d+)-[0-9a-f]{8}$/.exec(name)?.[1];
        if (pid !== undefined && !existsSync(`/proc/${pid}`)) rmSync(join(directory, name), { force: true });
      }
    } catch {
      // Leftovers do no harm, so those of another user must not prevent a rendering.
    }
  }
}

/** Like realpath(3), but the last link may lead to a file that does not exist yet. */
function realPath(path: string): string {
  let at = path;
  for (let links = 0; links < linksMax; links++) {
    const directory = realpathSync(dirname(at));
    at = join(directory, basename(at));
    try {
      at = resolve(directory, readlinkSync(at));
    } catch {
      return at;
    }
  }
  return realpathSync(path);
}

/** Returns the previous content, which is restored if the write fails, as on a full disk. */
function overwrite(path: string, content: Uint8Array): Uint8Array {
  const previous = readFileSync(path);
  try {
    writeInPlace(path, content);
  } catch (error) {
    writeInPlace(path, previous);
    throw error;
  }
  return previous;
}

/** Truncates last, so that the file keeps its blocks and is never empty. */
function writeInPlace(path: string, content: Uint8Array): void {
  const file = openSync(path, "r+");
  try {
    writeFileSync(file, content);
    ftruncateSync(file, content.length);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
}

/** A rename is certain to survive a power failure only afterwards. */
function flushDirectory(path: string): void {
  const directory = openSync(path, "r");
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
}

function attempt<T>(path: string, act: () => T): T {
  try {
    return act();
  } catch (cause) {
    const { code = "" } = cause as NodeJS.ErrnoException;
    const advice: Readonly<Record<string, string>> = {
      ENOENT: "create its directory, or name another path",
      EBUSY: "it is a mount point; mount its directory instead",
      EINVAL: "name a regular file, or print the text with --dry-run",
      KERNEL_REFUSED: "run this as root, or remove the attribute",
      EISDIR: "name a file in this directory",
    };
    throw new FabricError(
      "FILES_WRITE_FAILED",
      `write ${path}: ${systemReason(cause)}; ${advice[code] ?? "name a path that this user can write to"}`,
      { cause, details: { path, code } },
    );
  }
}
