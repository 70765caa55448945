/** The guide for machines that come and go works as it is written, with the lines for cloud-init under systemd. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { type Interlude, Reader } from "../manual/reader.ts";
import { section } from "../manual/section.ts";
import { projectRoot } from "../rules/source-files.ts";

interface CloudConfig {
  readonly write_files: readonly { readonly path: string; readonly content: string }[];
  readonly runcmd: readonly string[];
}

const path = "operations/machines.md";
const slowly = { timeout: 120_000, interval: 500 };

/** The machine boots while the server is stopped. */
const runCloudInit: Interlude = async (machine) => {
  const host1 = machine("host1");
  const spot1 = machine("spot1");
  const page = readFileSync(join(projectRoot, "docs", path), "utf8");
  const config: CloudConfig = parse(/```yaml\n(.*?)```/s.exec(page)?.[1] ?? "");
  for (const file of config.write_files)
    spot1.write(file.path, file.content.replace("TOKEN@HOST:8502", host1.sh("cat /root/template.txt")));
  host1.sh("systemctl stop heddle");
  spot1.write("root/runcmd", `set -e\n${config.runcmd.join("\n")}\necho joined\n`);
  spot1.sh("apt-get install -y /root/heddle_*.deb; systemd-run sh -c 'sh /root/runcmd >/root/log 2>&1'");
  const log = () => spot1.sh("cat /root/log || true");
  await expect.poll(log, slowly).toContain("retrying for");
  host1.sh("systemctl start heddle");
  await expect.poll(log, slowly).toMatch(/joined$/);
};

const restartAndPowerOff: Interlude = async (machine) => {
  const host1 = machine("host1");
  const spot1 = machine("spot1");
  const listed = () => host1.sh("heddle node ls");
  spot1.sh("systemctl stop heddle-agent");
  expect(listed()).toContain("spot1");
  spot1.sh("systemctl start heddle-agent");
  await expect.poll(() => spot1.sh("heddle status || true"), slowly).toMatch(/^server +ok/m);
  await spot1.shutDown();
  expect(listed()).not.toContain("spot1");
  await spot1.boot();
  await expect.poll(listed, slowly).toMatch(/^spot1 +yes \(ephemeral\)/m);
};

const keepForGood: Interlude = async (machine) => {
  const { join: word } = JSON.parse(machine("host1").sh("heddle token create --json"));
  machine("spot1").sh(`systemctl stop heddle-agent; heddle join ${word}`);
  expect(machine("host1").sh("heddle node ls")).toMatch(/^spot1 +yes +\d/m);
};

test("the commands of machines.md print what it shows", () => {
  // The page has no command for the new machine, so the reader would not create it.
  const adapt = () =>
    [
      "```sh\n# on spot1\ntrue\n```",
      "```sh\n# on host1\napt-get install -y jq ./heddle_*.deb\nheddle init\n```",
      ...["Autoscaling groups and spot instances", "Remove a node"].map(
        (title) => `## ${section(path, title)}`,
      ),
    ].join("\n");
  const before = {
    "Join at boot": runCloudInit,
    "When a machine goes": restartAndPowerOff,
    "Remove a node": keepForGood,
  };
  return new Reader().follow([{ path, adapt, before }]);
}, 900_000);
