/**
 * A base image for the project's Dockerfile, built from this machine's programs and libraries and from
 * Heddle's dependencies. It lets the image build without a registry.
 */
import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { sourcesFile } from "../../cli/bundle/build.ts";
import { packagedEtcd } from "../../daemon/server/replication/member/program.ts";
import { projectRoot } from "../rules/source-files.ts";
import { run } from "./command.ts";
import { compiledEtcd } from "./compiled-etcd.ts";

const programs = [
  ..."sh cat cut date env dirname head kill ln mkdir mount mv readlink rm sed seq sleep".split(" "),
  ..."bird chown curl haproxy nft nsenter unshare".split(" "),
  ...["ip", "ip6"].flatMap((family) =>
    ["nft", "nft-save", "legacy-save"].map((end) => `${family}tables-${end}`),
  ),
];

/** Imports the image into the engine at the socket. */
export function importBaseImage(socketPath: string, name: string): void {
  const root = mkdtempSync(join(tmpdir(), "heddle-base-"));
  try {
    writeBaseRoot(root);
    copyPackages(root);
    run(["sh", "-ec", `tar -C ${root} -c . | docker -H unix://${socketPath} import - ${name}`], {
      timeoutMs: 120_000,
    });
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

/** Writes the folders, the programs and Node. The etcd is the one that the image would compile. */
export function writeBaseRoot(root: string): void {
  for (const each of ["bin", "tmp", "run", "etc", "usr/local/bin", "var/lib", "proc", "sys"])
    mkdirSync(join(root, each), { recursive: true });
  symlinkSync("/run", join(root, "var/run"));
  for (const program of programs) copyProgram(root, program);
  // iptables loads its matches and targets from this folder.
  for (const folder of globSync("/usr/lib/*/xtables"))
    cpSync(folder, join(root, folder), { recursive: true, verbatimSymlinks: true });
  mkdirSync(dirname(join(root, packagedEtcd)), { recursive: true });
  copyFileSync(join(compiledEtcd.path, "etcd"), join(root, packagedEtcd));
  for (const table of ["/etc/protocols", "/etc/services"]) cpSync(table, join(root, table));
  copyFileSync(process.execPath, join(root, "bin/node"));
  copyLibraries(root, process.execPath);
}

export function copyProgram(root: string, program: string): void {
  const path = run(["sh", "-c", `command -v ${program}`]).trim();
  const from = path.startsWith("/") ? path : `/bin/${program}`;
  cpSync(realpathSync(from), join(root, "bin", program));
  copyLibraries(root, from);
}

export function copyLibraries(root: string, program: string): void {
  for (const library of librariesOf(program)) {
    // The image has no ld.so.cache, so its loader searches only the standard folders.
    const to = join(root, /^(?:\/usr)?\/lib/.test(library) ? library : join("/usr/lib", basename(library)));
    if (existsSync(to)) continue;
    mkdirSync(dirname(to), { recursive: true });
    cpSync(realpathSync(library), to);
  }
}

function librariesOf(path: string): readonly string[] {
  const { stdout } = spawnSync("ldd", [path], { encoding: "utf8" });
  return [...stdout.matchAll(/(\/\S+) \(0x/g)].map((match) => match[1] ?? "");
}

/** Copies the bundle's dependencies and the bundlers. */
function copyPackages(root: string): void {
  const sources: string[] = JSON.parse(readFileSync(join(projectRoot, "dist/current", sourcesFile), "utf8"));
  // A scope is copied whole, because the bundler also resolves the packages of which it keeps nothing.
  const bundled = sources.flatMap((path) => /^node_modules\/([^/]+)/.exec(path)?.[1] ?? []);
  const modules = realpathSync(join(projectRoot, "node_modules"));
  for (const name of new Set([...bundled, "esbuild", "@esbuild", "rolldown", "@rolldown", "@koromix"]))
    cpSync(join(modules, name), join(root, "opt/heddle/node_modules", name), { recursive: true });
  for (const binding of globSync(`${modules}/@rolldown/binding-*-gnu/*.node`)) copyLibraries(root, binding);
}
