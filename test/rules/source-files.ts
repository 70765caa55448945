/** Reads the files that the rules check once: all that .gitignore does not name. An unpacked archive has no git. */
import { readdirSync, readFileSync } from "node:fs";
import { join, matchesGlob } from "node:path";

export const projectRoot = join(import.meta.dirname, "..", "..");

export interface SourceFile {
  /** Relative to the project. */
  readonly path: string;
  readonly text: string;
}

/** TypeScript sources without generated code. */
export function sourceFiles(): readonly SourceFile[] {
  return listFiles().filter(({ path }) => /\.tsx?$/.test(path) && !path.includes("/proto/gen/"));
}

/** Folders of tests, packaging and examples. They use the product but are not part of it. */
const tools = ["test", "packaging", "examples"];

/** Sources of the product, without tests, tools and their configuration. */
export function productFiles(): readonly SourceFile[] {
  return sourceFiles().filter(
    ({ path }) =>
      path.includes("/") && !tools.includes(path.split("/")[0] ?? "") && !path.endsWith(".test.ts"),
  );
}

export function listFiles(): readonly SourceFile[] {
  return listPaths().map((path) => ({ path, text: readFileSync(join(projectRoot, path), "utf8") }));
}

/** Returns the sorted paths of the project's files. */
export function listPaths(): string[] {
  const ignored = [".git", ...readFileSync(join(projectRoot, ".gitignore"), "utf8").split("\n")];
  // A pattern with a leading slash matches a path, and any other one matches a name.
  const patterns = ignored.filter(Boolean).map((line) => line.replace(/\/$/, ""));
  const below = (folder: string): string[] =>
    readdirSync(join(projectRoot, folder), { withFileTypes: true }).flatMap((entry) => {
      const path = join(folder, entry.name);
      if (patterns.some((each) => matchesGlob(each.startsWith("/") ? `/${path}` : entry.name, each)))
        return [];
      if (entry.isDirectory()) return below(path);
      return entry.isFile() ? [path] : [];
    });
  return below("").toSorted();
}
