/**
 * Heddle's Debian package for this machine's architecture. The first test file that needs it builds it, and the others
 * of the run share it. Files that ask at the same time each build it, and the last one replaces an equal file.
 */
import { copyFileSync, mkdtempSync, readdirSync, renameSync } from "node:fs";
import { basename, join } from "node:path";
import { inject } from "vitest";
import { packagedPrograms } from "../../daemon/server/replication/member/program.ts";
import { type Architecture, architectures } from "../../packaging/architecture.ts";
import { buildDebian } from "../../packaging/debian.ts";
import type { buildEtcdDebian } from "../../packaging/etcd-package.ts";
import { projectRoot } from "../rules/source-files.ts";
import { run } from "./command.ts";

let file: Promise<string> | undefined;

/** Returns the path of the package. */
export function debianPackage(): Promise<string> {
  file ??= findOrBuildPackage(inject("runFolder"));
  return file;
}

export async function findOrBuildPackage(folder: string): Promise<string> {
  const found = readdirSync(folder).find((name) => name.endsWith(".deb"));
  if (found) return join(folder, found);
  const output = mkdtempSync(join(folder, "debian-"));
  const built = await buildDebian(projectRoot, ownArchitecture(), { output, fast: true });
  const shared = join(folder, basename(built));
  renameSync(built, shared);
  return shared;
}

/** Builds heddle-etcd around the etcd of this machine, because compiling the pinned release takes minutes. Returns the file. */
export function etcdPackage(build: typeof buildEtcdDebian, output: string): string {
  const compiled = mkdtempSync(join(output, "compiled-"));
  const etcd = run(["sh", "-c", "command -v etcd"]).trim();
  for (const path of packagedPrograms) copyFileSync(etcd, join(compiled, basename(path)));
  copyFileSync(join(projectRoot, "LICENSE"), join(compiled, "copyright"));
  return build(compiled, ownArchitecture(), { output, fast: true });
}

function ownArchitecture(): Architecture {
  const architecture = architectures.find(({ npm }) => npm === process.arch);
  if (!architecture) throw new Error(`there are no packages for ${process.arch}`);
  return architecture;
}
