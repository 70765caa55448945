/**
 * Collects the pages of the site: README.md, and everything that its links lead to. The site has the layout of the
 * repository, so it needs no address of one. A linked example or source file becomes a page that shows it, and a linked
 * folder becomes a list. Pure except for `Project`.
 */
import { basename, dirname, extname, join, relative } from "node:path";

export interface Project {
  /** Returns the text of a file, the names in a folder, or undefined if the path does not exist. */
  read(path: string): string | readonly string[] | undefined;
}

export interface Site {
  /** The Markdown of each page, by its path in the site. */
  readonly pages: ReadonlyMap<string, string>;
  readonly pictures: readonly string[];
}

/** Matches code, in which nothing is a link, or the path of a relative link. */
const codeOrLink = /^ *```.*?^ *```|`[^`\n]*`|(?<=\]\()(?!\w+:)([^)#\s]+)/gms;

const languages: Readonly<Record<string, string>> = {
  ".c": "c",
  ".hcl": "hcl",
  ".json": "json",
  ".py": "python",
  ".ts": "ts",
  ".xml": "xml",
  ".yaml": "yaml",
  ".yml": "yaml",
};

/** @throws if a link leads to no file */
export function collectSite(project: Project): Site {
  const pages = new Map<string, string>();
  const pictures = new Set<string>();

  /** Returns the path in the site. */
  const add = (path: string, from: string): string => {
    const content = path.startsWith("..") ? undefined : project.read(path);
    if (content === undefined) throw new Error(`read ${from}: its link to ${path} leads to no file`);
    if (/\.(?:png|svg)$/.test(path)) {
      pictures.add(path);
      return path;
    }
    const isFolder = typeof content !== "string";
    if (isFolder && content.includes("README.md")) return add(join(path, "README.md"), from);
    const page = isFolder ? join(path, "index.md") : pageOf(path);
    if (pages.has(page)) return page;
    // Pages link to each other, so the page must count as known before its links are followed.
    pages.set(page, "");
    const folder = dirname(page);
    const text = isFolder ? listOf(project, path, content) : markdownOf(path, content);
    const linked = text.replace(codeOrLink, (whole, target?: string) =>
      target ? `./${relative(folder, add(join(folder, target).replace(/\/$/, ""), path))}` : whole,
    );
    pages.set(page, linked);
    return page;
  };

  add("README.md", "the project");
  return { pages, pictures: [...pictures] };
}

export function titleOf(markdown: string): string | undefined {
  return /^# (.+)$/m.exec(markdown)?.[1]?.replaceAll("`", "");
}

/** Returns the anchor that GitHub gives to a heading, because the pages are also read there. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\d_ -]/gu, "")
    .replaceAll(" ", "-");
}

/** Returns the path in the site of a file of the project. */
export function pageOf(path: string): string {
  if (basename(path) === "README.md") return join(dirname(path), "index.md");
  return path.endsWith(".md") ? path : `${path}.md`;
}

function markdownOf(path: string, text: string): string {
  if (path.endsWith(".md")) return text;
  // An indented block of backticks in the file must not end the fence.
  const fence = "`".repeat(8);
  return `${unsearched(path)}${fence}${languages[extname(path)] ?? ""}\n${text.trimEnd()}\n${fence}\n`;
}

function listOf(project: Project, path: string, names: readonly string[]): string {
  const items = names.map((name) => {
    const text = name.endsWith(".md") ? project.read(join(path, name)) : undefined;
    const title = typeof text === "string" ? titleOf(text) : undefined;
    return `- [${title ?? `\`${name}\``}](${name})\n`;
  });
  return `${unsearched(path)}${items.join("")}`;
}

function unsearched(path: string): string {
  return `---\nsearch: false\n---\n\n# \`${path}\`\n\n`;
}
