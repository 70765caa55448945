/**
 * `npm run package [-- --format deb|rpm] [--arch amd64|arm64] [--output DIR] [--fast]`: Debian and RPM packages for all
 * architectures, in `dist/packages/`. Prints the files, and its progress on standard error.
 */

import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../base/errors/index.ts";
import { architectures } from "./architecture.ts";
import { buildDebian } from "./debian.ts";
import { buildRpm } from "./rpm.ts";
import { stage } from "./stage.ts";

const builders = { deb: buildDebian, rpm: buildRpm };

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      format: { type: "string", multiple: true, default: Object.keys(builders) },
      arch: { type: "string", multiple: true, default: architectures.map(({ debian }) => debian) },
      output: { type: "string" },
      fast: { type: "boolean", default: false },
    },
  });
  const { fast } = values;
  const root = join(import.meta.dirname, "..");
  const output = resolve(values.output ?? join(root, "dist/packages"));
  mkdirSync(output, { recursive: true });
  const builds = values.arch.flatMap((name) => {
    const architecture = architectures.find(({ debian }) => debian === name);
    if (!architecture)
      throw new Error(
        `package for ${name}: expected ${architectures.map(({ debian }) => debian).join(" or ")}`,
      );
    return values.format.map((format) => {
      const build = Object.entries(builders).find(([each]) => each === format)?.[1];
      if (!build)
        throw new Error(`build a ${format} package: expected ${Object.keys(builders).join(" or ")}`);
      return { title: `${format} for ${name}`, run: () => build(root, architecture, { output, fast }) };
    });
  });
  const progress = (step: number, title: string) =>
    process.stderr.write(`[${step}/${builds.length + 1}] ${Math.round(process.uptime())} s: ${title}\n`);
  progress(1, "building the bundle, the manual and the list of components");
  await stage(root);
  for (const [at, { title, run }] of builds.entries()) {
    progress(at + 2, `building the ${title}${fast ? "" : "; compressing Node with xz takes minutes"}`);
    process.stdout.write(`${await run()}\n`);
  }
}

try {
  await main();
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
}
