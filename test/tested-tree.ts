/**
 * Identifies what a result of a test file is valid for. The *tree* is every file of the project, whether committed or not,
 * and the variables that select other programs or cases. Markdown and the plan are left out of it, and count only for the
 * test files that read them.
 */
import { hash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { listPaths, projectRoot } from "./rules/source-files.ts";
import type { TestFile } from "./test-files.ts";

const selecting =
  /^(?:HEDDLE_TEST_(?:CNITOOL|CONSUL|DOCKER|ETCD|PROGRAMS|PROMETHEUS|SPARK)|HEDDLE_FAST_PATH|HEDDLE_FUZZ_\w+|PROPERTY_SEED|KERNEL_(?:RUNS|SEED)|BULK_KEYS)$/;
/** These say when a test runs, and not what it does. */
const planFiles = ["test/plan.ts", "test/landing-share"];

export class TestedTree {
  readonly hash: string;
  readonly #root: string;
  readonly #files: ReadonlyMap<string, { readonly digest: string; readonly changedMs: number }>;
  readonly #apart: readonly string[];

  constructor(root = projectRoot, paths = listPaths(), env = process.env) {
    this.#root = root;
    this.#files = new Map(
      paths.map((path) => {
        const { mode, mtimeMs } = statSync(join(root, path));
        const digest = `${mode & 0o100} ${hash("sha256", readFileSync(join(root, path)))}`;
        return [path, { digest, changedMs: mtimeMs }];
      }),
    );
    this.#apart = paths.filter(isApart);
    const variables = Object.entries(env).filter(([name]) => selecting.test(name));
    this.hash = this.#hashOf(
      paths.filter((path) => !isApart(path)),
      variables.toSorted(),
    );
  }

  /** Returns the hash of the files outside of the tree that this test file reads. */
  extrasOf(file: TestFile): string {
    return this.#hashOf(readBy(file, this.#apart));
  }

  /** Returns a filter for the test files whose inputs nobody has edited since this object was created. */
  unedited(): (file: TestFile) => boolean {
    const changedMsOf = (path: string) =>
      statSync(join(this.#root, path), { throwIfNoEntry: false })?.mtimeMs;
    const edited = [...this.#files].flatMap(([path, { changedMs }]) =>
      changedMsOf(path) === changedMs ? [] : path,
    );
    return (file) => edited.every(isApart) && readBy(file, edited).length === 0;
  }

  #hashOf(paths: readonly string[], facts: unknown = []): string {
    const digests = paths.map((path) => [path, this.#files.get(path)?.digest]);
    return hash("sha256", JSON.stringify([digests, facts])).slice(0, 12);
  }
}

function isApart(path: string): boolean {
  return path.endsWith(".md") || planFiles.includes(path);
}

/**
 * Returns those of the paths that the file imports or that its code names, outside of comments. The end of a path is enough,
 * as in `guides/setup.md`, and a folder such as `"docs/tutorials"` stands for its pages.
 */
export function readBy({ code }: TestFile, paths: readonly string[]): string[] {
  const text = code.map((module) => module.text.replace(/^\s*(?:\/\/|\/\*\*|\*).*/gm, "")).join("\n");
  const ends = text.includes(".md") ? (text.match(/(?<![\w-])[\w-]+(?:\/[\w-]+)*\.md\b/g) ?? []) : [];
  const folders = text.match(/(?<=")docs\/[a-z]+(?=")/g) ?? [];
  return paths.filter(
    (path) =>
      code.some((module) => module.path === path) ||
      ends.some((end) => `/${path}`.endsWith(`/${end}`)) ||
      folders.some((folder) => path.startsWith(`${folder}/`)),
  );
}
