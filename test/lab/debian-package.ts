/**
 * Heddle's Debian package for this machine's architecture. The first test file that needs it builds it, and the others
 * of the run share it. Files that ask at the same time each build it, and the last one replaces an equal file.
 */
import { mkdtempSync, readdirSync, renameSync } from "node:fs";
import { basename, join } from "node:path";
import { inject } from "vitest";
import { type Architecture, architectures } from "../../packaging/architecture.ts";
import { buildDebian } from "../../packaging/debian.ts";
import { projectRoot } from "../rules/source-files.ts";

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

export function ownArchitecture(): Architecture {
  const architecture = architectures.find(({ npm }) => npm === process.arch);
  if (!architecture) throw new Error(`there are no packages for ${process.arch}`);
  return architecture;
}
