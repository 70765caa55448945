/**
 * `npm run package [-- --package heddle|heddle-etcd] [--format deb|rpm] [--arch amd64|arm64] [--output DIR] [--fast]`: Debian and
 * RPM packages for all architectures, in `dist/packages/`. Prints the files, and its progress on standard error.
 * heddle-etcd needs Go and minutes, so it is built only on request.
 */

import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../base/errors/index.ts";
import { architectures } from "./architecture.ts";
import { chosen } from "./chosen.ts";
import { buildDebian } from "./debian.ts";
import { buildEtcdDebian, buildEtcdRpm, compileEtcd, pinnedEtcd } from "./etcd-package.ts";
import { buildRpm } from "./rpm.ts";
import { stage } from "./stage.ts";

const formats = [
  { name: "deb", heddle: buildDebian, etcd: buildEtcdDebian },
  { name: "rpm", heddle: buildRpm, etcd: buildEtcdRpm },
];

interface Step {
  readonly title: string;
  /** Returns the package, if the step builds one. */
  run(): Promise<string | undefined> | string | undefined;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      package: { type: "string", multiple: true, default: ["heddle"] },
      format: { type: "string", multiple: true, default: formats.map(({ name }) => name) },
      arch: { type: "string", multiple: true, default: architectures.map(({ debian }) => debian) },
      output: { type: "string" },
      fast: { type: "boolean", default: false },
    },
  });
  const packages = chosen("package", values.package, ["heddle", "heddle-etcd"], (name) => name);
  const targets = chosen("arch", values.arch, architectures, ({ debian }) => debian);
  const builders = chosen("format", values.format, formats, ({ name }) => name);
  const root = join(import.meta.dirname, "..");
  const options = { output: resolve(values.output ?? join(root, "dist/packages")), fast: values.fast };
  const steps: Step[] = [];
  // First, so that a missing Go ends the run at once.
  for (const target of packages.includes("heddle-etcd") ? targets : []) {
    const compiled = join(root, "dist/etcd", target.debian);
    steps.push({
      title: `compiling etcd ${pinnedEtcd()} for ${target.debian}; the first time takes minutes`,
      run: () => void compileEtcd(compiled, target),
    });
    for (const { name, etcd } of builders)
      steps.push({
        title: `building the ${name} of heddle-etcd for ${target.debian}`,
        run: () => etcd(compiled, target, options),
      });
  }
  if (packages.includes("heddle")) {
    steps.push({
      title: "building the bundle, the manual and the list of components",
      run: async () => void (await stage(root)),
    });
    const note = options.fast ? "" : "; compressing Node with xz takes minutes";
    for (const target of targets)
      for (const { name, heddle } of builders)
        steps.push({
          title: `building the ${name} for ${target.debian}${note}`,
          run: () => heddle(root, target, options),
        });
  }
  mkdirSync(options.output, { recursive: true });
  for (const [at, { title, run }] of steps.entries()) {
    process.stderr.write(`[${at + 1}/${steps.length}] ${Math.round(process.uptime())} s: ${title}\n`);
    const file = await run();
    if (file) process.stdout.write(`${file}\n`);
  }
}

try {
  await main();
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
}
