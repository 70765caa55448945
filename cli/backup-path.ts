/**
 * Finds out what the path of a backup stands for. A shell offers pipes, devices and its own descriptors as paths, and each of
 * them can be behind symbolic links.
 *
 * A path such as /dev/stdout or /dev/fd/63 is used by its descriptor. Opening it again would fail for a socket and for another
 * user's pipe, and would lose the position in a file.
 */
import { fstatSync, lstatSync, readdirSync, readlinkSync, realpathSync, type Stats, statSync } from "node:fs";
import { basename, dirname, isAbsolute, join } from "node:path";

export type BackupPath =
  /** A regular file, or none yet. `path` is no symbolic link. */
  | { readonly kind: "file"; readonly path: string; readonly stats: Stats | undefined }
  | { readonly kind: "descriptor"; readonly descriptor: number; readonly stats: Stats }
  /** A named pipe, a device, a socket or a directory. */
  | { readonly kind: "special"; readonly path: string; readonly stats: Stats };

/** That of Linux. */
const linksMax = 40;

/** `standard` is the descriptor that `-` stands for. @throws errors of the system */
export function resolveBackupPath(given: string, standard: 0 | 1): BackupPath {
  if (given === "-") return { kind: "descriptor", descriptor: standard, stats: fstatSync(standard) };
  // The kernel goes first, because it refuses loops, and the links of other users in a directory such as /tmp.
  const stats = statSync(given, { throwIfNoEntry: false });
  let path = given;
  for (let links = 0; links < linksMax; links++) {
    const directory = realpathSync.native(dirname(path));
    if (isOwnDescriptors(directory)) return inherited(Number(basename(path)));
    if (!lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) {
      if (links > 0) path = join(directory, basename(path));
      break;
    }
    const target = readlinkSync(path);
    // `join` would resolve a `..` that follows a link.
    path = isAbsolute(target) ? target : `${directory}/${target}`;
    if (stats && !stats.isFile() && !lstatSync(path, { throwIfNoEntry: false })) break;
  }
  return stats && !stats.isFile() ? { kind: "special", path: given, stats } : { kind: "file", path, stats };
}

export function isSameFile(a: Stats | undefined, b: Stats): boolean {
  return a?.dev === b.dev && a.ino === b.ino;
}

function isOwnDescriptors(directory: string): boolean {
  const [, pid] = /^\/proc\/(\d+)(?:\/task\/\d+)?\/fd$/.exec(directory) ?? [];
  return pid !== undefined && pid === readlinkSync("/proc/self");
}

/** A number that the shell has not opened may be Node's own: a pipe that would swallow a backup, or a part of its event loop. */
function inherited(descriptor: number): BackupPath {
  const linkOf = (name: string | number) => `/proc/self/fd/${name}`;
  const stats = statSync(linkOf(descriptor));
  const isOtherEnd = (name: string) =>
    isSameFile(statSync(linkOf(name), { throwIfNoEntry: false }), stats) &&
    // The mode of the link shows whether its descriptor reads or writes.
    lstatSync(linkOf(name)).mode !== lstatSync(linkOf(descriptor)).mode;
  const target = readlinkSync(linkOf(descriptor));
  const isOwnPipe = target.startsWith("pipe:") && readdirSync(linkOf("")).some(isOtherEnd);
  if (isOwnPipe || target.startsWith("anon_inode:"))
    throw Object.assign(new Error("no such file or directory"), { code: "ENOENT", errno: -2 });
  return { kind: "descriptor", descriptor, stats };
}
