/**
 * Builds `dist/release/`, the program that every package contains: the bundle without its sources, and the
 * files generated from the command definitions. `npm ci`, `npm pack` and an installation from a git URL run
 * this.
 */
import { hash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { bundle, sourcesFile } from "../cli/bundle/build.ts";
import { commandInputsFolder, inputsFile } from "../cli/bundle/inputs.ts";
import { createProgram } from "../cli/program.ts";
import { declarationJsonSchema, declarationTypes } from "../features/sets/declaration/index.ts";
import manifest from "../package.json" with { type: "json" };
import { bashCompletion, fishCompletion, zshCompletion } from "./completion.ts";
import { configurationFile } from "./configuration-file.ts";
import { describeCommand } from "./described-command.ts";
import { manual } from "./manual.ts";
import { bundledPackages, cycloneDx, notices, pinnedNode } from "./notices.ts";

/** Returns the directory. Rebuilds it only if it is out of date. */
export async function stage(root: string, nodeVersion = pinnedNode): Promise<string> {
  const current = await bundle(root);
  const release = join(root, "dist/release");
  const texts = generatedFiles(root, current, nodeVersion);
  const madeOf = `${release}.made-of`;
  const content = hash("sha256", JSON.stringify([realpathSync(current), texts]));
  if (existsSync(release) && existsSync(madeOf) && readFileSync(madeOf, "utf8") === content) return release;
  const making = `${release}.${process.pid}`;
  rmSync(making, { recursive: true, force: true });
  cpSync(current, making, { recursive: true, dereference: true });
  rmSync(join(making, commandInputsFolder), { recursive: true });
  for (const [path, text] of Object.entries(texts)) {
    const file = join(making, path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  }
  rmSync(release, { recursive: true, force: true });
  renameSync(making, release);
  writeFileSync(madeOf, content);
  return release;
}

/** Returns the generated files by path in the staged tree. */
function generatedFiles(
  root: string,
  bundled: string,
  nodeVersion: string,
): Readonly<Record<string, string>> {
  const packages = bundledPackages(root, JSON.parse(readFileSync(join(bundled, sourcesFile), "utf8")));
  const program = describeCommand(createProgram());
  return {
    [inputsFile]: "[]",
    NOTICES: notices(packages),
    "heddle.cdx.json": cycloneDx(packages, nodeVersion),
    "heddle.yaml": configurationFile(program),
    "declaration.schema.json": `${JSON.stringify(declarationJsonSchema(), null, 2)}\n`,
    "declaration.d.ts": declarationTypes(),
    "man/heddle.1": manual(program, manifest.version),
    "completion/heddle.bash": bashCompletion(program),
    "completion/heddle.zsh": zshCompletion(program),
    "completion/heddle.fish": fishCompletion(program),
  };
}
