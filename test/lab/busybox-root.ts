/**
 * A container root file system built from this machine's busybox, as a tar file. It serves `index.html` over
 * HTTP.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "./command.ts";

const applets = "sh sleep ip ping nc httpd wget cat ls kill true".split(" ");

/** The HTTP response body of this image. */
export const greeting = "hello from a container";

/** Writes `root.tar` in the directory and returns its path. */
export function busyboxRoot(directory: string): string {
  const root = join(directory, "root");
  const tar = join(directory, "root.tar");
  for (const each of ["bin", "etc", "proc", "sys", "tmp", "run", "dev"])
    mkdirSync(join(root, each), { recursive: true });
  run(["cp", "/bin/busybox", join(root, "bin/busybox")]);
  for (const applet of applets) run(["ln", "-sf", "busybox", join(root, "bin", applet)]);
  writeFileSync(join(root, "index.html"), greeting);
  run(["tar", "-C", root, "--owner=0", "--group=0", "-cf", tar, "."]);
  rmSync(root, { recursive: true });
  return tar;
}
