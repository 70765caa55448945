/** Tests the RPM package's dependencies and scripts, and that the installed program runs. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { architectures } from "../../packaging/architecture.ts";
import { buildEtcdRpm } from "../../packaging/etcd-package.ts";
import { buildRpm } from "../../packaging/rpm.ts";
import { stage } from "../../packaging/stage.ts";
import { run } from "../lab/command.ts";
import { etcdPackage } from "../lab/packaged-etcd.ts";
import { projectRoot } from "../rules/source-files.ts";

const directory = mkdtempSync(join(tmpdir(), "heddle-rpm-test-"));
const root = join(directory, "root");
let file: string;

beforeAll(async () => {
  const architecture = architectures.find(({ npm }) => npm === process.arch);
  if (!architecture) throw new Error(`there are no packages for ${process.arch}`);
  await stage(projectRoot);
  file = await buildRpm(projectRoot, architecture, { output: directory, fast: true });
});

afterAll(() => rmSync(directory, { recursive: true, force: true }));

test("it requires libatomic, nftables and nothing else", () => {
  const required = run(["rpm", "-qp", "--requires", file]).trim().split("\n");
  expect(required.filter((each) => !/^(rpmlib\(|\/bin\/sh)/.test(each))).toEqual(["libatomic", "nftables"]);
});

test("its scripts are shell, and start no service", () => {
  const scripts = run(["rpm", "-qp", "--scripts", file]);
  expect(scripts).toMatch(/^preuninstall scriptlet .*\nif \[ "\$1" = 0 \]/m);
  run(["sh", "-n"], { input: scripts.replace(/^\w+ scriptlet .*$/gm, "") });
  expect(scripts).not.toMatch(/^ *systemctl .*\b(start|enable)\b/m);
});

test("heddle-etcd has only the programs and their licences, and a script that guards its removal", () => {
  const etcd = etcdPackage(buildEtcdRpm, directory);
  expect(run(["rpm", "-qp", "--queryformat", "[%{FILEMODES:perms} %{FILENAMES}\n]", etcd])).toBe(
    `drwxr-xr-x /usr/lib/heddle
-rwxr-xr-x /usr/lib/heddle/etcd
-rwxr-xr-x /usr/lib/heddle/etcd-3.5
drwxr-xr-x /usr/share/doc/heddle-etcd
-rw-r--r-- /usr/share/doc/heddle-etcd/copyright
`,
  );
  expect(run(["rpm", "-qp", "--scripts", etcd])).toMatch(/^preuninstall scriptlet .*heddle server leave/s);
});

test("installed into an empty root, it runs with its bundled Node", () => {
  run(["rpm", "--root", root, "--nodeps", "--noscripts", "--install", file]);
  expect(run(["env", "-i", "PATH=/usr/bin:/bin", join(root, "usr/bin/heddle"), "--help"])).toContain(
    "Container networking",
  );
  expect(run(["rpm", "--root", root, "--query", "--configfiles", "heddle"])).toBe(
    "/etc/heddle/heddle.yaml\n",
  );
  run(["rpm", "--root", root, "--nodeps", "--noscripts", "--erase", "heddle"]);
  expect(
    readdirSync(join(root, "usr"), { recursive: true }).filter((path) => `${path}`.includes("heddle")),
  ).toEqual([]);
});
