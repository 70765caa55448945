/**
 * Builds the web page from `web/`. The bundle stores the files in its folder `ui/`.
 *
 *   node cli/bundle/page.ts          prints the files as one JSON object, for a process that runs from the sources
 */
import { readFileSync } from "node:fs";
import { basename, extname, join, relative } from "node:path";
import { build, type Loader } from "esbuild";

export interface Page {
  /** Contents by file name. */
  readonly files: Readonly<Record<string, string>>;
  /** Paths relative to the project. */
  readonly sources: readonly string[];
}

/** `read` returns a file of the project by its relative path. */
export async function buildPage(root: string, read: (path: string) => Buffer): Promise<Page> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: { page: "web/main.tsx" },
    outdir: "ui",
    bundle: true,
    minify: true,
    format: "esm",
    target: ["chrome120", "firefox121", "safari17.4"],
    tsconfigRaw: {
      compilerOptions: { jsx: "react-jsx", jsxImportSource: "preact", verbatimModuleSyntax: true },
    },
    plugins: [
      {
        name: "own sources",
        setup({ onLoad }) {
          onLoad({ filter: /\.(tsx?|css)$/ }, ({ path }) => ({
            contents: read(relative(root, path)),
            loader: extname(path).slice(1) as Loader,
          }));
        },
      },
    ],
    legalComments: "none",
    metafile: true,
    write: false,
    logLevel: "error",
  });
  const built = outputFiles.map(({ path, text }) => [basename(path), text]);
  const copied = ["index.html", "icon.svg"].map((name) => [name, read(`web/${name}`).toString()]);
  return { files: Object.fromEntries([...built, ...copied]), sources: Object.keys(metafile.inputs) };
}

if (import.meta.main) {
  const root = join(import.meta.dirname, "..", "..");
  const { files } = await buildPage(root, (path) => readFileSync(join(root, path)));
  process.stdout.write(JSON.stringify(files));
}
