/**
 * `npm run release` in a tagged copy of the project, and the workflows that call it. Scripts stand in for GitHub's command line and for Docker's.
 * The packages have tests of their own, and test/long/compose.test.ts builds the image.
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { parse } from "yaml";
import manifest from "../../package.json" with { type: "json" };
import { missingAssets } from "../../packaging/release/assets.ts";
import { run, tryRun } from "../lab/command.ts";
import { programs } from "../lab/programs.ts";
import { tiers } from "../plan.ts";
import { listPaths, projectRoot } from "../rules/source-files.ts";

const { actionlint, helm } = programs("actionlint", "helm");
const { version } = manifest;
const tag = `v${version}`;
const folder = mkdtempSync(join(tmpdir(), "heddle-release-"));
const copy = join(folder, "heddle");
const output = join(copy, "dist/assets", tag);
const published = join(folder, "published");
const pushed = join(folder, "pushed");
const gnupg = { GNUPGHOME: join(folder, "gnupg") };

const git = (...args: string[]) =>
  run(["git", "-C", copy, "-c", "user.name=test", "-c", "user.email=test@localhost", ...args]);
const release = (...args: string[]) =>
  tryRun([process.execPath, join(copy, "packaging/release/main.ts"), ...args], {
    env: {
      PATH: `${folder}/bin:${dirname(process.execPath)}:${process.env["PATH"]}`,
      npm_config_ignore_scripts: "true",
      ...gnupg,
    },
    timeoutMs: 200_000,
  });

beforeAll(() => {
  for (const path of listPaths()) cpSync(join(projectRoot, path), join(copy, path));
  run(["cp", "--archive", join(projectRoot, "node_modules"), copy], { timeoutMs: 120_000 });
  writeFileSync(
    join(copy, "CHANGELOG.md"),
    "## [Unreleased]\n\nSomething is new.\n\n## [0.1.0] - 2026-12-20\n\nThe first.\n",
  );
  mkdirSync(join(folder, "bin"));
  symlinkSync(helm, join(folder, "bin/helm"));
  writeFileSync(
    join(folder, "bin/gh"),
    `#!/bin/sh\n[ "$1" = --version ] || printf '%s\\n' "$@" >${published}\n`,
    { mode: 0o755 },
  );
  git("init", "--quiet");
  git("add", "--all");
  git("commit", "--quiet", "--message=start");
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test("actionlint accepts the workflows, and their matrix has every tier", () => {
  const [tests, releases] = ["test", "release"].map((name) =>
    join(copy, `.github/workflows/${name}.yml`),
  ) as [string, string];
  expect(tryRun([actionlint, tests, releases])).toMatchObject({ status: 0, stdout: "" });
  expect(parse(readFileSync(tests, "utf8")).jobs.test.strategy.matrix.tier).toEqual(["check", ...tiers]);
});

test("a wrong option, a missing program or an unfit checkout is refused before any build", () => {
  const refusal = (...args: string[]) => {
    const { status, stderr } = release(...args);
    expect(status).toBe(1);
    return stderr;
  };
  expect(refusal("--part", "charts")).toContain("expected packages or tarball or chart or image");
  expect(refusal("--publish")).toContain("a trial cannot be published");
  expect(refusal()).toMatch(/^run docker version: .*install and start Docker$/m);
  expect(refusal("--tag", `${tag}-rc.1`)).toContain("this is no version");
  expect(refusal("--tag", "v0.0.1")).toContain(`package.json has the version ${version}`);
  expect(refusal("--tag", tag)).toContain("the current commit does not have this tag");
  git("tag", tag);
  expect(refusal("--tag", tag)).toContain("CHANGELOG.md has no section");
  run(["sed", "-i", `1s/.*/## [${version}] - 2027-01-01/`, join(copy, "CHANGELOG.md")]);
  expect(refusal("--tag", tag)).toContain("the work tree has changes");
  expect(existsSync(join(copy, "dist"))).toBe(false);
  git("commit", "--quiet", "--all", "--message=release");
  git("tag", "--force", tag);
});

test("a release is published only when it is whole, with its checksums and its part of the changelog", () => {
  const early = release("--tag", tag, "--part", "tarball", "--part", "chart", "--publish");
  expect(early.stderr).toContain(`lacks heddle_${version}_amd64.deb, `);
  expect([early.status, existsSync(published)]).toEqual([1, false]);
  expect(run(["tar", "-tf", join(output, `heddle-${version}.tgz`)])).toContain(
    "package/dist/release/heddle.cdx.json",
  );
  expect(run([helm, "show", "chart", join(output, `heddle-chart-${version}.tgz`)])).toContain(
    `appVersion: ${version}`,
  );

  // The other machines of the workflow bring these files.
  const brought = missingAssets(
    version,
    early.stdout.split("\n").map((path) => path.slice(output.length + 1)),
  );
  expect(brought).toHaveLength(10);
  for (const pattern of brought) writeFileSync(join(output, pattern.replace("*", "1")), pattern);
  writeFileSync(join(folder, "bin/docker"), `#!/bin/sh\necho "$@" >>${pushed}\n`, { mode: 0o755 });
  const image = ["--image", "registry.example/Team/heddle"];
  expect(release("--tag", tag, "--part", "chart", "--sign=", ...image, "--publish").status).toBe(0);
  const tagged = `registry.example/team/heddle:${version}`;
  expect(run([helm, "template", join(output, `heddle-chart-${version}.tgz`)])).toContain(tagged);
  expect(readFileSync(pushed, "utf8")).toContain(
    `push ${tagged}-arm64\nbuildx imagetools create --tag=${tagged} ${tagged}-amd64 ${tagged}-arm64\n`,
  );
  const words = readFileSync(published, "utf8").trim().split("\n");
  expect(words.slice(0, 3)).toEqual(["release", "create", tag]);
  expect(words.filter((word) => word.startsWith(`${output}/`))).toHaveLength(14);
  const notes = words.find((word) => word.startsWith("--notes-file="))?.split("=")[1] ?? "";
  expect(readFileSync(notes, "utf8").trim()).toBe("Something is new.");
  expect(run(["env", "-C", output, "sha256sum", "--check", "SHA256SUMS"]).match(/: OK$/gm)).toHaveLength(13);
});

test("rpm accepts a signed package with the key that the release has", () => {
  const signed = join(folder, "signed");
  const spec = join(folder, "empty.spec");
  writeFileSync(
    spec,
    "Name: heddle\nVersion: 1\nRelease: 1\nSummary: s\nLicense: MIT\n%description\n%files\n",
  );
  const places = [`_topdir ${folder}/rpm`, `_rpmdir ${signed}`, "_build_name_fmt heddle.rpm"];
  run(["rpmbuild", "-bb", "--quiet", ...places.map((each) => `--define=${each}`), spec]);
  mkdirSync(gnupg.GNUPGHOME, { mode: 0o700 });
  const sign = () => release("--part", "chart", "--sign", "trial", "--output", signed);
  expect(sign().stderr).toContain("import the secret key of --sign");
  run(["gpg", "--batch", "--passphrase=", "--quick-generate-key", "trial", "rsa2048"], { env: gnupg });
  expect(sign().status).toBe(0);
  const rpmkeys = (...args: string[]) => run(["rpmkeys", `--dbpath=${folder}/rpmdb`, ...args]);
  rpmkeys("--import", join(signed, "heddle-signing-key.asc"));
  expect(rpmkeys("--checksig", join(signed, "heddle.rpm"))).toContain("digests signatures OK");
  expect(run(["env", "-C", signed, "sha256sum", "--check", "SHA256SUMS"])).toContain("heddle.rpm: OK");
});
