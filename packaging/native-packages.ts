/**
 * The two parts of Heddle that depend on the architecture, Node and koffi's native module, as npm packages.
 * Those of this machine are installed already; npm fetches others and verifies them against the lock file.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Architecture } from "./architecture.ts";

export interface NativePackages {
  /** Folder that holds the packages by name. */
  readonly modules: string;
  readonly node: string;
  readonly koffi: string;
}

/** Passes the packages to `use`. They may be deleted afterwards. */
export async function withNativePackages<T>(
  root: string,
  { npm }: Architecture,
  use: (packages: NativePackages) => Promise<T> | T,
): Promise<T> {
  const names = { node: `node-linux-${npm}`, koffi: `@koromix/koffi-linux-${npm}` };
  const installed = join(root, "node_modules");
  if (Object.values(names).every((name) => existsSync(join(installed, name))))
    return await use({ modules: installed, ...names });
  const directory = mkdtempSync(join(tmpdir(), "heddle-native-"));
  try {
    writeProject(root, directory, Object.values(names));
    const args = ["ci", "--ignore-scripts", "--no-audit", "--no-fund"];
    const { status, stderr, error } = spawnSync("npm", args, { cwd: directory, encoding: "utf8" });
    if (status !== 0)
      throw new Error(`fetch ${Object.values(names).join(" and ")}: ${error?.message ?? stderr}`);
    return await use({ modules: join(directory, "node_modules"), ...names });
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Writes a project with only these packages. Its lock file omits their architecture, so that npm installs them on any host. */
function writeProject(root: string, directory: string, names: readonly string[]): void {
  const lock = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8"));
  const dependencies: Record<string, string> = {};
  const packages: Record<string, object> = { "": { dependencies } };
  for (const name of names) {
    const { version, resolved, integrity } = lock.packages[`node_modules/${name}`];
    dependencies[name] = version;
    packages[`node_modules/${name}`] = { version, resolved, integrity };
  }
  writeFileSync(join(directory, "package.json"), JSON.stringify({ dependencies }));
  writeFileSync(join(directory, "package-lock.json"), JSON.stringify({ lockfileVersion: 3, packages }));
}
