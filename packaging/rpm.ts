/** Builds an RPM package with rpmbuild from Heddle's files and the scripts in `rpm/`. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import manifest from "../package.json" with { type: "json" };
import type { Architecture } from "./architecture.ts";
import { type PackageOptions, versionOf } from "./debian.ts";
import { withNativePackages } from "./native-packages.ts";
import { configuration, writePayload } from "./payload.ts";
import { runTool } from "./run-tool.ts";

/** Returns the file. */
export async function buildRpm(
  root: string,
  architecture: Architecture,
  options: PackageOptions,
): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), "heddle-rpm-"));
  try {
    const payload = join(directory, "payload");
    await withNativePackages(root, architecture, (packages) =>
      writePayload(root, payload, packages, { zshFunctions: "usr/share/zsh/site-functions" }),
    );
    packRpm(directory, specFile(payload), architecture, options);
    return join(options.output, `heddle-${versionOf(manifest.version)}-1.${architecture.rpm}.rpm`);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Works in `directory`. Programs of another architecture pass through as they are: nothing is stripped, scanned or compiled. */
export function packRpm(
  directory: string,
  spec: string,
  architecture: Architecture,
  { output, fast }: PackageOptions,
): void {
  const file = join(directory, "package.spec");
  const globals = `%global debug_package %{nil}
%global __os_install_post %{nil}
%global _binary_payload ${fast ? "w1.gzdio" : "w6.xzdio"}
`;
  writeFileSync(file, globals + spec);
  const defines = {
    _topdir: directory,
    _rpmdir: output,
    _build_name_fmt: "%{NAME}-%{VERSION}-%{RELEASE}.%{ARCH}.rpm",
  };
  const args = Object.entries(defines).flatMap(([name, value]) => ["--define", `${name} ${value}`]);
  runTool("rpmbuild", ["-bb", "--quiet", "--target", `${architecture.rpm}-linux`, ...args, file], "rpm");
}

function specFile(payload: string): string {
  const scripts = join(import.meta.dirname, "rpm");
  const sections = readdirSync(scripts).map(
    (name) => `%${name}\n${readFileSync(join(scripts, name), "utf8")}`,
  );
  return `Name: heddle
Version: ${versionOf(manifest.version)}
Release: 1
Summary: Container networking and service discovery
License: ${manifest.license}
AutoReqProv: no
Requires: nftables, libatomic
Suggests: bird
Suggests: heddle-etcd

%description
Heddle gives containers addresses, carries their packets between hosts, checks
the health of services and answers for their names, in DNS and over an HTTP API
that is compatible with Consul's. It contains the Node.js that it runs with.

%install
cp -a ${payload}/. %{buildroot}

%files
${filesOf(payload).join("\n")}

${sections.join("\n")}`;
}

/** Files and links, and the folders that are Heddle's own. */
export function filesOf(payload: string): readonly string[] {
  const entries = readdirSync(payload, { recursive: true, withFileTypes: true });
  const paths = entries.map((entry) => ({
    path: join(entry.parentPath, entry.name).slice(payload.length),
    isDirectory: entry.isDirectory(),
  }));
  return paths
    .filter(({ path, isDirectory }) => !isDirectory || /\/heddle(-etcd)?(\/|$)/.test(path))
    .map(({ path, isDirectory }) => {
      if (path === `/${configuration}`) return `%config(noreplace) %attr(0600,root,root) "${path}"`;
      return `${isDirectory ? "%dir " : ""}%attr(-,root,root) "${path}"`;
    });
}
