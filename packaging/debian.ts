/** Builds a Debian package with dpkg-deb from Heddle's files and the scripts in `debian/`. */
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import manifest from "../package.json" with { type: "json" };
import type { Architecture } from "./architecture.ts";
import { withNativePackages } from "./native-packages.ts";
import { configuration, writePayload } from "./payload.ts";
import { runTool } from "./run-tool.ts";

export interface PackageOptions {
  readonly output: string;
  /** Uses light compression, for tests. */
  readonly fast: boolean;
}

/** Returns the file. Node is linked to glibc, libstdc++ and libatomic. */
export async function buildDebian(
  root: string,
  architecture: Architecture,
  options: PackageOptions,
): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), "heddle-deb-"));
  try {
    await withNativePackages(root, architecture, (packages) =>
      writePayload(root, directory, packages, { zshFunctions: "usr/share/zsh/vendor-completions" }),
    );
    const control = join(directory, "DEBIAN");
    mkdirSync(control);
    const scripts = join(import.meta.dirname, "debian");
    for (const script of readdirSync(scripts)) {
      cpSync(join(scripts, script), join(control, script));
      chmodSync(join(control, script), 0o755);
    }
    // As a conffile, an edited file would stop every upgrade with a question. `first-installation` creates it instead.
    rmSync(join(directory, configuration));
    const version = versionOf(manifest.version);
    writeFileSync(join(control, "control"), controlFile(architecture.debian, version, sizeKiB(directory)));
    return packDebian(directory, `heddle_${version}_${architecture.debian}.deb`, options);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Returns the file. */
export function packDebian(directory: string, name: string, { output, fast }: PackageOptions): string {
  const file = join(output, name);
  const compression = fast ? ["-Zzstd", "-z1"] : ["-Zxz", "-z6"];
  runTool("dpkg-deb", ["--root-owner-group", ...compression, "--build", directory, file], "dpkg");
  return file;
}

/** Makes a pre-release sort before its release in dpkg and rpm: `1.0.0-rc.1` becomes `1.0.0~rc.1`. */
export function versionOf(release: string): string {
  return release.replace("-", "~");
}

/** nft looks up protocols in the /etc/protocols of netbase, which nftables only recommends. */
function controlFile(architecture: string, version: string, installedKiB: number): string {
  return `Package: heddle
Version: ${version}
Architecture: ${architecture}
Maintainer: Heddle contributors <root@localhost>
Installed-Size: ${installedKiB}
Depends: libc6 (>= 2.28), libstdc++6 (>= 7), libatomic1, nftables, netbase
Suggests: bird2, heddle-etcd
Section: net
Priority: optional
Description: container networking and service discovery
 Heddle gives containers addresses, carries their packets between hosts, checks
 the health of services and answers for their names, in DNS and over an HTTP API
 that is compatible with Consul's. It contains the Node.js that it runs with.
`;
}

export function sizeKiB(directory: string): number {
  return Number.parseInt(runTool("du", ["-sk", directory], "coreutils"), 10);
}
