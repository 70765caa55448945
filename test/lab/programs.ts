/**
 * Programs that Debian lacks: Kubernetes, CoreDNS, Helm, Nomad, Consul, Traefik, a current Compose and actionlint. They come from the folder that
 * `HEDDLE_TEST_PROGRAMS` names. Without that variable, micromamba installs them from conda-forge into the cache (1.2 GB).
 *
 * `test/prerequisites.ts` finds the calls of `programs` in a test and its tools, so write the names as literals.
 */
import { spawnSync } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { buildStep, type CacheEntry, cacheEntry } from "./cache.ts";

const kubernetes = "1.34.3";

/** The package of conda-forge for each program. */
const packageOf = {
  kubectl: `kubernetes-client=${kubernetes}`,
  "kube-apiserver": `kubernetes-server=${kubernetes}`,
  "kube-controller-manager": `kubernetes-server=${kubernetes}`,
  "kube-scheduler": `kubernetes-server=${kubernetes}`,
  "kube-proxy": `kubernetes-node=${kubernetes}`,
  kubelet: `kubernetes-node=${kubernetes}`,
  coredns: "coredns=1.8.4",
  helm: "kubernetes-helm=4.2.0",
  nomad: "nomad=1.11.3",
  consul: "consul=1.7.3",
  traefik: "traefik=3.7.1",
  "docker-compose": "docker-compose=5.5.1",
  actionlint: "actionlint=1.7.12",
} as const;

export type Program = keyof typeof packageOf;

const namedFolder = process.env["HEDDLE_TEST_PROGRAMS"];

const installed = cacheEntry("programs", [import.meta.filename], async (folder) => {
  const places = ["--root-prefix", join(folder, "root"), "--prefix", join(folder, "programs")];
  const source = ["--override-channels", "--channel", "conda-forge"];
  await buildStep([
    "micromamba",
    "create",
    "--quiet",
    "--yes",
    ...places,
    ...source,
    ...new Set(Object.values(packageOf)),
  ]);
  rmSync(join(folder, "root"), { recursive: true, force: true });
});

export const programsFolder = namedFolder ? resolve(namedFolder) : join(installed.path, "programs/bin");

const advice = namedFolder
  ? `put them into ${programsFolder}, or unset HEDDLE_TEST_PROGRAMS to let micromamba install them`
  : "install micromamba, which gets them from conda-forge, or set HEDDLE_TEST_PROGRAMS to a folder that has them";

/** Returns the path of each program by its name. Throws if one is missing. */
export function programs<Name extends Program>(...names: readonly Name[]): Readonly<Record<Name, string>> {
  const missing = missingPrograms(names);
  if (missing.length > 0) throw new Error(`find ${missing.join(", ")}: not installed; ${advice}`);
  return Object.fromEntries(names.map((name) => [name, join(programsFolder, name)])) as Record<Name, string>;
}

export function missingPrograms(names: readonly string[]): string[] {
  return names.filter((name) => !existsSync(join(programsFolder, name)));
}

/** Returns the entry of the programs, unless they come from a folder, or are missing and micromamba is not installed. */
export function condaPrograms(): CacheEntry[] {
  const isAvailable = () => existsSync(installed.path) || !spawnSync("micromamba", ["--version"]).error;
  return !namedFolder && isAvailable() ? [installed] : [];
}

/** Returns the test files that cannot run, each with its missing programs. */
export function filesWithoutPrograms(needs: ReadonlyMap<string, readonly string[]>): Map<string, string[]> {
  const files = [...needs].map(([path, names]) => [path, missingPrograms(names)] as const);
  return new Map(files.filter(([, missing]) => missing.length > 0));
}

export function describeMissing(files: ReadonlyMap<string, readonly string[]>): string {
  const lines = [...files].map(([path, missing]) => `  ${path}: ${missing.join(", ")}\n`);
  return `These test files lack programs and do not run:\n${lines.join("")}To run them, ${advice}.`;
}
