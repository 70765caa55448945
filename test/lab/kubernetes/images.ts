/** The images of a lab's cluster, built from this machine's files without a registry. Each function returns an archive's path. */
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, join, relative } from "node:path";
import manifest from "../../../package.json" with { type: "json" };
import { projectRoot } from "../../rules/source-files.ts";
import { copyLibraries, copyProgram, writeBaseRoot } from "../base-image.ts";
import { run } from "../command.ts";
import { ociImage } from "../oci-image.ts";
import { programs } from "../programs.ts";

/** containerd's names for `heddle:VERSION`, and for `heddle:next`, the same image as the target of an upgrade. */
const heddleImages = [manifest.version, "next"].map((tag) => `docker.io/library/heddle:${tag}`);
export const toolsImage = "registry.invalid/tools:1";
export const corednsImage = "registry.invalid/coredns:1";

/** In `toolsImage`, this command answers `/cgi-bin/who` on port 80 with the pod's name and the client's address. */
export const webCommand = ["httpd", "-f", "-p", "80", "-h", "/www"];

const who = `#!/bin/sh
printf 'Content-Type: text/plain\\n\\n%s %s\\n' "$(hostname)" "$REMOTE_ADDR"
`;

/** `fill` writes the image's files into an empty folder. */
export function buildImage(
  directory: string,
  names: string | readonly string[],
  entrypoint: readonly string[],
  fill: (root: string) => void,
): string {
  const work = mkdtempSync(join(directory, "image-"));
  const root = join(work, "root");
  const layer = join(work, "root.tar");
  mkdirSync(root);
  fill(root);
  run(["tar", "-C", root, "--owner=0", "--group=0", "--mode=a+rX", "-cf", layer, "."]);
  const archive = ociImage(names, layer, entrypoint, work);
  for (const path of [root, layer]) rmSync(path, { recursive: true });
  return archive;
}

/** BusyBox and curl. It sleeps by default, so it also serves as the sandbox image. */
export function buildToolsImage(directory: string): string {
  return buildImage(directory, toolsImage, ["/bin/sleep", "inf"], (root) => {
    for (const folder of ["bin", "etc", "tmp", "www/cgi-bin"])
      mkdirSync(join(root, folder), { recursive: true });
    for (const program of ["busybox", "curl"]) copyProgram(root, program);
    for (const applet of run(["busybox", "--list"]).trim().split("\n"))
      if (applet !== "busybox") symlinkSync("busybox", join(root, "bin", applet));
    writeFileSync(join(root, "www/index.html"), "ok\n");
    writeFileSync(join(root, "www/cgi-bin/who"), who, { mode: 0o755 });
  });
}

export function buildCorednsImage(directory: string): string {
  const { coredns } = programs("coredns");
  return buildImage(directory, corednsImage, ["/coredns"], (root) => {
    cpSync(coredns, join(root, "coredns"), { dereference: true });
    copyLibraries(root, coredns);
  });
}

/**
 * Follows the last stage of the Dockerfile: its tools, copied files and entrypoint. The checkout stands in for the build
 * stage, so `dist/release` must be current.
 */
export function buildHeddleImage(directory: string, checkout = projectRoot, names = heddleImages): string {
  const dockerfile = readFileSync(join(checkout, "Dockerfile"), "utf8");
  const stage = dockerfile.slice(dockerfile.lastIndexOf("\nFROM "));
  const find = (pattern: RegExp) => {
    const found = pattern.exec(stage)?.[1];
    if (found === undefined) throw new Error(`build Heddle's image: the Dockerfile has no ${pattern}`);
    return found;
  };
  const home = find(/^WORKDIR (.+)$/m);
  return buildImage(directory, names, JSON.parse(find(/^ENTRYPOINT (.+)$/m)), (root) => {
    writeBaseRoot(root);
    chmodSync(join(root, "tmp"), 0o1777);
    for (const tool of find(/for tool in ([^;]+);/).split(" ")) copyProgram(root, tool);
    for (const [, line = ""] of stage.matchAll(/^COPY (?!--from=etcd)(?:--from=\S+ )?(.+)$/gm)) {
      const sources = line.split(" ").map((path) => (path.startsWith(home) ? relative(home, path) : path));
      const target = sources.pop() ?? "";
      for (const source of sources) {
        const to = join(root, home, target, target.endsWith("/") ? basename(source) : "");
        cpSync(join(checkout, source), to, { recursive: true });
      }
    }
    const [program = "", link = ""] = find(/ln -sf (\S+ \S+)/).split(" ");
    symlinkSync(program, join(root, link));
  });
}
