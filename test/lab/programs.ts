/**
 * Programs for `npm run test:long` that Debian lacks: Kubernetes, CoreDNS, Helm, Nomad, Traefik and a current Compose. They come from the folder that
 * `HEDDLE_TEST_PROGRAMS` names. Without that variable, micromamba installs them from conda-forge into a cache (1.2 GB, once
 * per machine). The sandbox has no uplink, so `test/run.ts` does that before it enters it.
 *
 * `test/test-files.ts` finds the calls of `programs` in a test and its tools, so write the names as literals. A run leaves
 * out the files whose programs are missing. With `HEDDLE_TEST_PROGRAMS_REQUIRED=1` it fails instead.
 */
import { spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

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
  traefik: "traefik=3.7.1",
  "docker-compose": "docker-compose=5.5.1",
} as const;

export type Program = keyof typeof packageOf;

const packages = [...new Set(Object.values(packageOf))];
const cache = `/var/cache/heddle-tests/programs-${hash("sha256", packages.join(" ")).slice(0, 16)}`;
const namedFolder = process.env["HEDDLE_TEST_PROGRAMS"];
const installMaxMs = 600_000;

export const programsFolder = namedFolder ? resolve(namedFolder) : join(cache, "bin");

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

/** Fills the cache if it is needed and micromamba is installed. Reports a failure and leaves the programs missing. */
export function installPrograms(): void {
  if (namedFolder || existsSync(cache) || spawnSync("micromamba", ["--version"]).error) return;
  process.stderr.write(`installing from conda-forge into ${cache}: ${packages.join(" ")}\n`);
  mkdirSync(dirname(cache), { recursive: true });
  const work = mkdtempSync(`${cache}.`);
  try {
    const create = ["create", "--quiet", "--yes", "--root-prefix", join(work, "root")];
    const source = ["--override-channels", "--channel", "conda-forge"];
    const { status, stdout, stderr, error } = spawnSync(
      "micromamba",
      [...create, "--prefix", join(work, "programs"), ...source, ...packages],
      { encoding: "utf8", timeout: installMaxMs },
    );
    if (status !== 0) process.stderr.write(`micromamba create: ${error?.message ?? stdout + stderr}\n`);
    else if (!existsSync(cache)) renameSync(join(work, "programs"), cache);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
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
