/**
 * `npm run release`: builds the files of a release, and publishes them. The output folder collects the files of several runs, so
 * that each architecture can be built on a machine of its own. Everything is checked before the first build.
 */
import { spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../../base/errors/index.ts";
import manifest from "../../package.json" with { type: "json" };
import { architectures } from "../architecture.ts";
import { chosen } from "../chosen.ts";
import { runTool } from "../run-tool.ts";
import { checksumsFile, missingAssets, notesOf, tagProblem } from "./assets.ts";
import { buildPart, docker, type Need, parts, root, run } from "./parts.ts";
import { pushImages, signingNeeds, signPackages } from "./publish.ts";

const usage = `npm run release [-- OPTION…]    build the files of a release, with their checksums

  --tag v0.9.0    build from this tag, which must be checked out; without it, the build is a trial
  --part NAME     build only this part: ${parts.map(({ name }) => name).join(", ")}; can be repeated
  --arch NAME     build only for ${architectures.map(({ debian }) => debian).join(" or ")}
  --output DIR    write the files there instead of dist/assets/TAG, or dist/assets/trial-VERSION
  --fast          compress lightly, for a trial
  --sign KEY      sign the folder's RPM packages with this key of gpg
  --image NAME    the repository of the image, such as ghcr.io/OWNER/heddle; the chart names it, and --publish pushes there
  --publish       create the release of the tag on GitHub, if the folder then has all its files
`;

const github: Need = [["gh", "--version"], "install GitHub's command line"];

function main(): void {
  const { values } = parseArgs({
    options: {
      tag: { type: "string" },
      part: { type: "string", multiple: true, default: parts.map(({ name }) => name) },
      arch: { type: "string", multiple: true, default: architectures.map(({ debian }) => debian) },
      output: { type: "string" },
      fast: { type: "boolean", default: false },
      sign: { type: "string" },
      image: { type: "string" },
      publish: { type: "boolean", default: false },
      help: { type: "boolean", short: "h" },
    },
  });
  if (values.help) return void process.stdout.write(usage);
  const { tag, fast, publish } = values;
  // A workflow passes an empty key if the repository has none, and its owner's name in any case.
  const key = values.sign || undefined;
  const repository = values.image?.toLowerCase();
  if (repository !== undefined && !/^[a-z\d][a-z\d.:-]*(\/[a-z\d][\w.-]*)+$/.test(repository))
    throw new Error(
      "read --image: expected a registry and a path without a tag, such as ghcr.io/OWNER/heddle",
    );
  const { version } = manifest;
  const selected = chosen("part", values.part, parts, ({ name }) => name);
  const targets = chosen("arch", values.arch, architectures, ({ debian }) => debian);
  const changelog = readFileSync(join(root, "CHANGELOG.md"), "utf8");
  if (tag === undefined && publish) throw new Error("read --publish: a trial cannot be published; add --tag");
  if (tag !== undefined && fast)
    throw new Error("read --fast: this option is for trials; remove it or --tag");
  if (tag !== undefined) checkTag(tag, changelog);
  checkNeeds([
    ...selected.flatMap(({ needs }) => needs),
    ...(key ? signingNeeds(key) : []),
    ...(publish ? [github] : []),
    ...(publish && repository ? [docker] : []),
  ]);

  const output = resolve(values.output ?? join(root, "dist/assets", tag ?? `trial-${version}`));
  mkdirSync(output, { recursive: true });
  for (const part of selected) {
    process.stderr.write(`${Math.round(process.uptime())} s: building the ${part.name}\n`);
    buildPart(part, output, { version, targets, fast, repository });
  }
  if (key) signPackages(output, key);
  const names = writeChecksums(output);
  const files = [...names, checksumsFile].map((name) => join(output, name));
  process.stdout.write(files.map((file) => `${file}\n`).join(""));
  const missing = missingAssets(version, names).join(", ");
  if (missing && publish) throw new Error(`publish ${tag}: ${output} lacks ${missing}; build these first`);
  if (missing) process.stderr.write(`A whole release also has ${missing}.\n`);
  if (tag === undefined || !publish) return;
  if (repository) pushImages(output, version, repository);
  const notes = `${output}.md`;
  writeFileSync(notes, notesOf(changelog, version) ?? "");
  run(
    "gh",
    "release",
    "create",
    tag,
    "--verify-tag",
    `--title=Heddle ${version}`,
    `--notes-file=${notes}`,
    ...files,
  );
}

function checkTag(tag: string, changelog: string): void {
  const git = (...args: readonly string[]) => runTool("git", ["-C", root, ...args], "git");
  const problem = tagProblem(tag, {
    version: manifest.version,
    changelog,
    tags: git("tag", "--points-at", "HEAD").split("\n"),
    isEdited: git("status", "--porcelain") !== "",
  });
  if (problem) throw new Error(`release ${tag}: ${problem}`);
}

function checkNeeds(needs: readonly Need[]): void {
  const lacking = needs.filter(([[program = "", ...args]]) => spawnSync(program, args).status !== 0);
  const lines = lacking.map(
    ([probe, advice]) => `run ${probe.join(" ")}: the program is missing or has failed; ${advice}\n`,
  );
  if (lines.length > 0)
    throw new Error(`${lines.join("")}--part selects the parts that this machine can build.`);
}

/** Writes the list that `sha256sum --check` reads, and returns its files. */
function writeChecksums(folder: string): string[] {
  const names = readdirSync(folder)
    .filter((name) => name.startsWith("heddle"))
    .toSorted();
  const lines = names.map((name) => `${hash("sha256", readFileSync(join(folder, name)))}  ${name}\n`);
  writeFileSync(join(folder, checksumsFile), lines.join(""));
  return names;
}

try {
  main();
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
}
