/** Reads the files that the rules check once: those that git tracks or would track. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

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
  const listed = execFileSync("git", ["ls-files", "--cached", "--others", "--exclude-standard"], {
    cwd: projectRoot,
    encoding: "utf8",
  });
  return listed
    .split("\n")
    .filter((path) => path !== "" && existsSync(join(projectRoot, path)))
    .map((path) => ({ path, text: readFileSync(join(projectRoot, path), "utf8") }));
}
