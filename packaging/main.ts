/**
 * `npm run package [-- --format deb|rpm] [--arch amd64|arm64] [--output DIR] [--fast]`: Debian and RPM packages for all
 * architectures, in `dist/packages/`. Prints the files.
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
  const root = join(import.meta.dirname, "..");
  const output = resolve(values.output ?? join(root, "dist/packages"));
  mkdirSync(output, { recursive: true });
  await stage(root);
  for (const name of values.arch) {
    const architecture = architectures.find(({ debian }) => debian === name);
    if (!architecture)
      throw new Error(
        `package for ${name}: expected ${architectures.map(({ debian }) => debian).join(" or ")}`,
      );
    for (const format of values.format) {
      const build = Object.entries(builders).find(([each]) => each === format)?.[1];
      if (!build) throw new Error(`make a ${format} package: expected ${Object.keys(builders).join(" or ")}`);
      process.stdout.write(`${await build(root, architecture, { output, fast: values.fast })}\n`);
    }
  }
}

try {
  await main();
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
}
