/**
 * Runs once before all tests in the sandbox: hides every program that a fresh machine would lack. A test that runs an
 * undeclared program then fails on every machine, and not only on a newcomer's.
 *
 * The programs that stay are those of a minimal Debian, of the packages that the selected tiers install, and of their
 * dependencies. The others get a whiteout in an overlay over their folder, so an absolute path does not find them
 * either. The mounts end with the sandbox. A machine without dpkg keeps all its programs.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, linkSync, mkdirSync, mkdtempSync, readdirSync, realpathSync, rmdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, delimiter, dirname, join } from "node:path";
import { declaredFor, type Purpose } from "../packaging/setup/packages.ts";
import type { Tier } from "./plan.ts";
import { selectedTiers } from "./tiers.ts";
import { insideSandbox } from "./world.ts";

const systemFolders = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];
/** The README asks for npm, which brings Node. */
const given = ["node", "npm", "npx"];

/** The tier `quick` has a short list of packages, and all other tiers share the long one. */
export function purposeOf(tiers: readonly Tier[]): Purpose {
  return tiers.every((tier) => tier === "quick") ? "quick" : "test";
}

export function setup(): void {
  if (!insideSandbox() || spawnSync("dpkg-query", ["--version"]).error) return;
  const path = (process.env["PATH"] ?? "").split(delimiter);
  const { packages, programs } = declaredFor(purposeOf(selectedTiers()));
  const named = new Set([...given, ...programs]);
  const found = [...named].flatMap((name) => [...path, ...systemFolders].map((folder) => join(folder, name)));
  // A program may come from another package than the declared one, such as Docker CE.
  const files = filesOf(withDependencies([...packages, ...ownersOf(found.filter(existsSync))]));
  for (const folder of new Set(systemFolders.filter(existsSync).map((each) => realpathSync(each))))
    hidePrograms(folder, (program) => named.has(basename(program)) || files.has(resolved(program)));
  const providers = new Set([...systemFolders, ...found.filter(existsSync).map(dirname)]);
  process.env["PATH"] = path
    .filter((folder) => providers.has(folder) || folder.includes("node_modules"))
    .join(delimiter);
}

/** Needs a mount namespace of its own. Later writes to the folder stay in that namespace. */
export function hidePrograms(folder: string, isDeclared: (program: string) => boolean): void {
  const hidden = readdirSync(folder).filter((name) => !isDeclared(join(folder, name)));
  if (hidden.length === 0) return;
  const scratch = mkdtempSync(join(tmpdir(), "heddle-hidden-"));
  run("mount", "-t", "tmpfs", "whiteouts", scratch);
  const upper = join(scratch, "upper");
  const work = join(scratch, "work");
  for (const each of [upper, work]) mkdirSync(each, { mode: 0o755 });
  const [first = "", ...others] = hidden.map((name) => join(upper, name));
  run("mknod", first, "c", "0", "0");
  for (const other of others) linkSync(first, other);
  run(
    "mount",
    "-t",
    "overlay",
    "-o",
    `lowerdir=${folder},upperdir=${upper},workdir=${work}`,
    "declared",
    folder,
  );
  // The overlay keeps its own reference.
  run("umount", "--lazy", scratch);
  rmdirSync(scratch);
}

function run(program: string, ...args: readonly string[]): void {
  execFileSync(program, args);
}

/** Returns the installed packages among these, those of a minimal Debian, and all that they depend on. */
function withDependencies(names: readonly string[]): Set<string> {
  const fields = ["db:Status-Status", "binary:Package", "Priority", "Provides", "Pre-Depends", "Depends"];
  const installed = query("--show", `--showformat=${fields.map((field) => `\${${field}}`).join("\t")}\n`)
    .map((line) => line.split("\t"))
    .filter(([status]) => status === "installed")
    .map(([, id = "", priority, provides = "", ...depends]) => ({
      id,
      isMinimal: priority === "required",
      names: [id, ...provides.split(",")].map(bareName),
      depends: depends.join().split(","),
    }));
  const providerOf = (name: string) =>
    installed.find(({ names }) => names[0] === name) ?? installed.find(({ names }) => names.includes(name));
  const chosen = new Set([...installed.filter(({ isMinimal }) => isMinimal), ...names.map(providerOf)]);
  for (const each of chosen)
    for (const alternatives of each?.depends ?? [])
      chosen.add(alternatives.split("|").map(bareName).filter(Boolean).map(providerOf).find(Boolean));
  return new Set([...chosen].flatMap((each) => (each ? [each.id] : [])));
}

function bareName(relation: string): string {
  return /[\w.+-]+/.exec(relation)?.[0] ?? "";
}

function ownersOf(programs: readonly string[]): string[] {
  return query("--search", ...programs).flatMap((line) => /^([^\s:]+)(?::\w+)?: \//.exec(line)?.[1] ?? []);
}

/** A program is often a link to a file of its package in another folder, so all files count. */
function filesOf(packages: ReadonlySet<string>): Set<string> {
  const files = query("--listfiles", ...packages).filter((line) =>
    /^\/(?!usr\/share\/(?:doc|man|locale))/.test(line),
  );
  // With a merged /usr, dpkg may still know a file by its old path.
  return new Set(files.flatMap((file) => [file, `/usr${file}`]));
}

function resolved(path: string): string {
  return existsSync(path) ? realpathSync(path) : path;
}

function query(...args: readonly string[]): string[] {
  return spawnSync("dpkg-query", args, { encoding: "utf8", maxBuffer: 64 * 1024 * 1024 }).stdout.split("\n");
}
