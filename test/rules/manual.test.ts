/** Checks the manual as a whole: its links, its index and its pictures. */
import { existsSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { expect, test } from "vitest";
import { anchorOf } from "../../packaging/site/pages.ts";
import { listFiles, projectRoot, type SourceFile } from "./source-files.ts";

const files = listFiles();
const pages = files.filter(({ path }) => path.endsWith(".md"));
const isIn = (folder: string) => (page: SourceFile) => page.path.startsWith(folder);
const proseOf = ({ text }: SourceFile) => text.replace(/^ *```.*?^ *```/gms, "");

function anchorsOf(page: SourceFile): string[] {
  return [...proseOf(page).matchAll(/^#+ (.+)$/gm)].map(([, title = ""]) => anchorOf(title));
}

interface Link {
  readonly path: string;
  readonly anchor: string | undefined;
}

const anchors = new Map(pages.map((page) => [page.path, anchorsOf(page)]));

function exists({ path, anchor }: Link): boolean {
  return anchor ? (anchors.get(path)?.includes(anchor) ?? false) : existsSync(join(projectRoot, path));
}

function linksOf(page: SourceFile): Link[] {
  const targets = [
    ...proseOf(page)
      .replace(/`[^`\n]*`/g, "")
      .matchAll(/\]\((?!\w+:)([^) ]+)\)/g),
  ];
  return targets.map(([, target = ""]) => {
    const [file, anchor] = target.split("#");
    return { path: file ? normalize(join(dirname(page.path), file)) : page.path, anchor };
  });
}

test("every link leads to a file, and to a heading in it", () => {
  const broken = pages.flatMap((page) =>
    linksOf(page)
      .filter((link) => !exists(link))
      .map(({ path, anchor = "" }) => `${page.path}: ${path}#${anchor}`),
  );
  expect(broken).toEqual([]);
});

test("every page and heading that the code names exists", () => {
  const missing = files.flatMap(({ path, text }) =>
    [...text.matchAll(/(?<![\w/-])(docs\/[a-z\d/-]+\.md)(?:#([a-z\d-]+))?/g)]
      .filter(([, page = "", anchor]) => !exists({ path: page, anchor }))
      .map(([named]) => `${path}: ${named}`),
  );
  expect(missing).toEqual([]);
});

test("the index lists every page", () => {
  const index = pages.filter(({ path }) => path === "docs/README.md");
  const listed = new Set(["docs/README.md", ...index.flatMap(linksOf).map(({ path }) => path)]);
  const unlisted = pages.filter(isIn("docs/")).filter((page) => !listed.has(page.path));
  expect(unlisted.map(({ path }) => path)).toEqual([]);
});

test("every concept has a picture", () => {
  const plain = pages.filter(isIn("docs/concepts/")).filter(({ text }) => !text.includes("```mermaid"));
  expect(plain.map(({ path }) => path)).toEqual([]);
});

test("no table is padded", () => {
  const padded = pages.filter((page) => /^\|.*[^|\s] {2,}\|/m.test(proseOf(page)));
  expect(padded.map(({ path }) => path)).toEqual([]);
});
