/** The parts of a release. Each writes its files into the output folder, and names the programs that it runs. */
import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import type { Architecture } from "../architecture.ts";
import { chartOf, componentsFile, imageOf } from "./assets.ts";

export const root = join(import.meta.dirname, "../..");

export interface Build {
  readonly version: string;
  readonly targets: readonly Architecture[];
  /** Uses light compression. */
  readonly fast: boolean;
  /** The repository of the image, which the chart then names. */
  readonly repository: string | undefined;
}

/** A command that succeeds if a program is usable, and the advice otherwise. */
export type Need = readonly [probe: readonly string[], advice: string];

export const docker: Need = [["docker", "version"], "install and start Docker"];

interface Part {
  readonly name: string;
  readonly needs: readonly Need[];
  write(folder: string, build: Build): void;
}

export const parts: readonly Part[] = [
  {
    name: "packages",
    needs: [
      [["dpkg-deb", "--version"], "apt install dpkg"],
      [["rpmbuild", "--version"], "apt install rpm"],
      [["go", "version"], "install Go 1.27"],
    ],
    write(folder, { targets, fast }) {
      const choice = ["heddle", "heddle-etcd"].map((name) => `--package=${name}`);
      choice.push(...targets.map(({ debian }) => `--arch=${debian}`), ...(fast ? ["--fast"] : []));
      run(process.execPath, "packaging/main.ts", ...choice, `--output=${folder}`);
    },
  },
  {
    name: "tarball",
    needs: [[["npm", "--version"], "install Node 26 with its npm"]],
    write(folder) {
      // The script `prepack` builds the program, whatever the user has set for the scripts of dependencies.
      run("npm", "pack", "--silent", "--ignore-scripts=false", `--pack-destination=${folder}`);
      copyFileSync(join(root, "dist/release", componentsFile), join(folder, componentsFile));
    },
  },
  {
    name: "chart",
    needs: [[["helm", "version"], "install Helm"]],
    write(folder, { version, repository = "heddle" }) {
      const chart = join(folder, "chart");
      cpSync(join(root, "examples/kubernetes/chart"), chart, { recursive: true });
      const values = join(chart, "values.yaml");
      writeFileSync(
        values,
        readFileSync(values, "utf8").replace("repository: heddle", `repository: ${repository}`),
      );
      run("helm", "package", chart, `--destination=${folder}`);
      rmSync(chart, { recursive: true });
      renameSync(join(folder, `heddle-${version}.tgz`), join(folder, chartOf(version)));
    },
  },
  {
    name: "image",
    needs: [docker],
    write(folder, { version, targets, fast }) {
      const image = `heddle:${version}`;
      // The variables of docker-compose.yml name other base images.
      const bases = ["BASE", "GO_BASE"].flatMap((name) => {
        const base = process.env[`HEDDLE_${name}`];
        return base ? `--build-arg=${name}=${base}` : [];
      });
      for (const target of targets) {
        const archive = join(folder, imageOf(version, target).replace(/\.gz$/, ""));
        run("docker", "build", `--platform=linux/${target.debian}`, ...bases, `--tag=${image}`, ".");
        run("docker", "save", `--output=${archive}`, image);
        run("gzip", "--no-name", fast ? "--fast" : "--best", archive);
      }
    },
  },
];

/** The files reach `output` only when the whole part is built, so an interrupted build leaves no short file there. */
export function buildPart({ write }: Part, output: string, build: Build): void {
  const folder = mkdtempSync(`${output}.`);
  try {
    write(folder, build);
    for (const name of readdirSync(folder)) renameSync(join(folder, name), join(output, name));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Shows the program's output on standard error, because a build takes minutes. */
export function run(program: string, ...args: readonly string[]): void {
  const { status, error } = spawnSync(program, args, { cwd: root, stdio: ["ignore", 2, 2] });
  if (status !== 0)
    throw new Error(`run ${program} ${args.join(" ")}: ${error?.message ?? `status ${status}`}`);
}
