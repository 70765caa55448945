/**
 * Builds the package heddle-etcd, which has the programs that servers run for a replicated store, and their licences. It has
 * no unit or file in PATH, so it changes nothing by itself and can be installed beside the distribution's etcd. Its only script
 * refuses a removal.
 */
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { makeDirectory } from "../base/files/index.ts";
import { packagedPrograms } from "../daemon/server/replication/member/program.ts";
import manifest from "../package.json" with { type: "json" };
import type { Architecture } from "./architecture.ts";
import { type PackageOptions, packDebian, sizeKiB, versionOf } from "./debian.ts";
import { filesOf, packRpm } from "./rpm.ts";
import { runTool } from "./run-tool.ts";

const module = join(import.meta.dirname, "etcd");
const summary = "etcd for the replicated store of Heddle";
const description = `Heddle's servers start, secure and repair an etcd when a fabric has several of
them. This package contains that program, and etcd 3.5 for the upgrade from 3.4.
It brings no service of its own.`;
/** Heddle's version is the revision, so that a build with a later Go or dependency is an upgrade too. */
const revision = versionOf(manifest.version);

/** The shell script that runs before a removal, with the arguments of dpkg or rpm. */
export function removalScript(): string {
  return readFileSync(join(module, "keep-for-member"), "utf8");
}

export function pinnedEtcd(): string {
  const goMod = readFileSync(join(module, "go.mod"), "utf8");
  const version = /go\.etcd\.io\/etcd\/server\/v3 v(\d+\.\d+\.\d+)$/m.exec(goMod)?.[1];
  if (!version) throw new Error(`read ${module}/go.mod: it pins no release of go.etcd.io/etcd/server/v3`);
  return version;
}

/** Returns the arguments of `sh` that `compileEtcd` runs. */
export function etcdBuildCommand(directory: string, goArchitecture: string): readonly string[] {
  return [join(module, "build"), directory, goArchitecture, "3.5"];
}

/** Writes the programs and `copyright` into the directory. Takes minutes, unless Go has cached an earlier run. */
export function compileEtcd(directory: string, architecture: Architecture): void {
  runTool("sh", etcdBuildCommand(directory, architecture.debian), "dash");
}

/** Returns the file. `compiled` is a directory of `compileEtcd`. */
export function buildEtcdDebian(compiled: string, { debian }: Architecture, options: PackageOptions): string {
  return withPayload(compiled, (payload) => {
    const version = `${pinnedEtcd()}-${revision}`;
    const control = `Package: heddle-etcd
Version: ${version}
Architecture: ${debian}
Maintainer: Heddle contributors <root@localhost>
Installed-Size: ${sizeKiB(payload)}
Enhances: heddle
Section: net
Priority: optional
Description: ${summary}
${description.replace(/^/gm, " ")}
`;
    mkdirSync(join(payload, "DEBIAN"));
    chmodSync(join(payload, "DEBIAN"), 0o755);
    writeFileSync(join(payload, "DEBIAN/control"), control);
    writeFileSync(join(payload, "DEBIAN/prerm"), `#!/bin/sh\n${removalScript()}`);
    chmodSync(join(payload, "DEBIAN/prerm"), 0o755);
    return packDebian(payload, `heddle-etcd_${version}_${debian}.deb`, options);
  });
}

/** Returns the file. `compiled` is a directory of `compileEtcd`. */
export function buildEtcdRpm(compiled: string, architecture: Architecture, options: PackageOptions): string {
  return withPayload(compiled, (payload) => {
    const spec = `%global _build_id_links none
Name: heddle-etcd
Version: ${pinnedEtcd()}
Release: ${revision}
Summary: ${summary}
License: Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND MIT
AutoReqProv: no

%description
${description}

%install
cp -a ${payload}/. %{buildroot}

%preun
${removalScript()}
%files
${filesOf(payload).join("\n")}
`;
    packRpm(dirname(payload), spec, architecture, options);
    return join(options.output, `heddle-etcd-${pinnedEtcd()}-${revision}.${architecture.rpm}.rpm`);
  });
}

function withPayload(compiled: string, pack: (payload: string) => string): string {
  const directory = mkdtempSync(join(tmpdir(), "heddle-etcd-"));
  const payload = join(directory, "payload");
  const install = (name: string, path: string, mode: number) => {
    const file = join(payload, path);
    makeDirectory(dirname(file), 0o755);
    copyFileSync(join(compiled, name), file);
    chmodSync(file, mode);
  };
  try {
    for (const path of packagedPrograms) install(basename(path), path, 0o755);
    install("copyright", "usr/share/doc/heddle-etcd/copyright", 0o644);
    // Undoes the umask.
    runTool("chmod", ["-R", "go+rX", payload], "coreutils");
    return pack(payload);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
