/**
 * Builds the site with VitePress. VitePress and Mermaid have their own package in `tools/`, so that the project's `npm ci`
 * does not download them.
 */
import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { collectSite, type Project } from "./pages.ts";
import { sidebarOf } from "./sidebar.ts";

export const root = join(import.meta.dirname, "../..");
export const toolsLock = join(import.meta.dirname, "tools/package-lock.json");

const project: Project = {
  read(path) {
    const whole = join(root, path);
    const found = fs.statSync(whole, { throwIfNoEntry: false });
    if (!found) return undefined;
    return found.isDirectory() ? fs.readdirSync(whole).toSorted() : fs.readFileSync(whole, "utf8");
  },
};

/** Prepares `folder` for the returned command, which installs the tools there. */
export function prepareTools(folder: string): [program: string, ...args: string[]] {
  fs.cpSync(dirname(toolsLock), folder, { recursive: true });
  return ["npm", "ci", "--prefix", folder, "--ignore-scripts", "--no-audit", "--no-fund"];
}

/**
 * Replaces the content of `output`.
 * @param base the path below which the site is served, with a slash at both ends
 * @param repository its address, for a link
 * @throws if a link leads nowhere
 */
export function buildSite(tools: string, output: string, base: string, repository?: string): void {
  const { pages, pictures } = collectSite(project);
  const source = fs.mkdtempSync(join(tmpdir(), "heddle-site-"));
  try {
    for (const [path, text] of pages) {
      fs.mkdirSync(dirname(join(source, path)), { recursive: true });
      fs.writeFileSync(join(source, path), text);
    }
    for (const path of pictures) fs.cpSync(join(root, path), join(source, path));
    fs.symlinkSync(join(tools, "node_modules"), join(source, "node_modules"));
    fs.cpSync(join(import.meta.dirname, "theme"), join(source, ".vitepress/theme"), { recursive: true });
    const config = `import { configOf } from ${JSON.stringify(join(import.meta.dirname, "config.ts"))};
      export default configOf(${JSON.stringify({ base, repository, output, sidebar: sidebarOf(pages) })});`;
    fs.writeFileSync(join(source, ".vitepress/config.mts"), config);
    const vitepress = join(tools, "node_modules/vitepress/bin/vitepress.js");
    const { status, stdout, stderr } = spawnSync(process.execPath, [vitepress, "build", source], {
      encoding: "utf8",
    });
    if (status !== 0) throw new Error(`run VitePress: status ${status}\n${stdout}${stderr}`);
  } finally {
    fs.rmSync(source, { recursive: true, force: true });
  }
}
