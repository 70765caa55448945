/**
 * The files of a Debian or RPM package, in their installed layout: the staged tree and its Node below
 * `/usr/lib/heddle`, laid out as npm does, and the generated files in their system locations.
 */
import {
  chmodSync,
  copyFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import manifest from "../package.json" with { type: "json" };
import type { NativePackages } from "./native-packages.ts";

export const configuration = "etc/heddle/heddle.yaml";
const home = "usr/lib/heddle";
/** Files below `dist/release` that are installed elsewhere. */
const texts = ["man", "completion", "heddle.yaml", "NOTICES"];

/** `zshFunctions` is the distribution's directory for zsh completions. */
export function writePayload(
  root: string,
  directory: string,
  { modules, node, koffi }: NativePackages,
  { zshFunctions }: { readonly zshFunctions: string },
): void {
  const release = join(root, "dist/release");
  const to = (path: string) => {
    const file = join(directory, path);
    mkdirSync(dirname(file), { recursive: true });
    return file;
  };
  const copy = (from: string, path: string) => cpSync(from, to(path), { recursive: true, dereference: true });
  for (const name of readdirSync(release).filter((each) => !texts.includes(each)))
    copy(join(release, name), `${home}/dist/release/${name}`);
  for (const name of ["heddle", "fit-node.cjs"]) copy(join(root, "cli", name), `${home}/cli/${name}`);
  for (const script of ["first-installation", "leave-host"])
    copy(join(import.meta.dirname, script), `${home}/${script}`);
  const { name, version, license } = manifest;
  writeFileSync(
    to(`${home}/package.json`),
    `${JSON.stringify({ name, version, license, type: "module" })}\n`,
  );

  copy(join(modules, node, "bin/node"), `${home}/node_modules/${node}/bin/node`);
  for (const path of readdirSync(join(modules, koffi)).filter((each) => !each.startsWith("musl")))
    copy(join(modules, koffi, path), `${home}/node_modules/${koffi}/${path}`);
  // Compiled code is written at run time, which belongs below /var.
  symlinkSync("/var/cache/heddle", to(`${home}/node_modules/.cache`));
  mkdirSync(to("var/cache/heddle"));

  symlinkSync("../lib/heddle/cli/heddle", to("usr/bin/heddle"));
  for (const unit of readdirSync(join(root, "examples/systemd")))
    copy(join(root, "examples/systemd", unit), `usr/lib/systemd/system/${unit}`);
  // Always enabled, because its condition is false outside of a move from Consul.
  const redirect = "heddle-consul-redirect.service";
  symlinkSync(`../${redirect}`, to(`usr/lib/systemd/system/basic.target.wants/${redirect}`));
  for (const kind of ["container", "kube", "network", "pod"])
    copy(join(root, "examples/quadlet/heddle.conf"), `usr/share/containers/systemd/${kind}.d/heddle.conf`);
  copy(join(root, "examples/networkmanager/heddle.conf"), "usr/lib/NetworkManager/conf.d/heddle.conf");
  for (const path of [configuration, "usr/share/heddle/heddle.yaml"])
    copyFileSync(join(release, "heddle.yaml"), to(path));
  writeFileSync(to("usr/share/man/man1/heddle.1.gz"), gzipSync(readFileSync(join(release, "man/heddle.1"))));
  const completion = join(release, "completion");
  copy(join(completion, "heddle.bash"), "usr/share/bash-completion/completions/heddle");
  copy(join(completion, "heddle.zsh"), `${zshFunctions}/_heddle`);
  copy(join(completion, "heddle.fish"), "usr/share/fish/vendor_completions.d/heddle.fish");
  const licences = [join(root, "LICENSE"), join(release, "NOTICES"), join(modules, node, "LICENSE")];
  writeFileSync(
    to("usr/share/doc/heddle/copyright"),
    licences.map((file) => readFileSync(file, "utf8")).join("\n"),
  );
  settleModes(directory);
}

/** Sets file modes regardless of the umask and checkout. The configuration may contain a token. */
function settleModes(directory: string): void {
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isDirectory()) chmodSync(path, 0o755);
    else if (entry.isFile())
      chmodSync(path, /\/(cli\/heddle|bin\/node|first-installation|leave-host)$/.test(path) ? 0o755 : 0o644);
  }
  chmodSync(join(directory, configuration), 0o600);
  chmodSync(directory, 0o755);
}
