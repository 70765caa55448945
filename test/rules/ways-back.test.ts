/** Checks that whatever a user can turn on since release 0.8.0 has its row in control/release/ways-back.ts. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { expect, test } from "vitest";
import { isRole } from "../../cli/config/roles.ts";
import { settableLimits } from "../../cli/config/settable-limits.ts";
import { createProgram } from "../../cli/program.ts";
import { capabilities, featureOf, waysBack } from "../../control/index.ts";
import { projectRoot } from "./source-files.ts";

/** New commands and options that leave nothing behind which an earlier release would meet. */
const withoutState = [
  "apply --replace",
  "plan --replace",
  "cni install --no-also",
  "cni install --no-first",
  "cni install --no-with-status",
  "down --rollback",
  "policy rm --network",
  "policy rm --timeout",
  "policy rm --wait",
  "service release-address",
  "snapshot restore --adopt",
  "token create --address",
  "token create --one-address",
];

/** Most commands have these. */
const common = /^--(?:json|run-dir|data-dir|http|ca-file|client-cert|client-key|tls-server-name)$/;

/** Returns `network create`, `network create --policy`, `network create --policy=shared`, and `key NAME` for an option of a process. */
function settingsOf(command: Command, path: readonly string[] = []): string[] {
  const own = command.options.flatMap((option) => {
    if (!isRole(command) && common.test(option.long ?? "")) return [];
    const name = isRole(command) ? `key ${option.name()}` : [...path, option.long].join(" ");
    return [name, ...(option.argChoices ?? []).map((choice) => `${name}=${choice}`)];
  });
  return [
    path.join(" "),
    ...own,
    ...command.commands.flatMap((each) => settingsOf(each, [...path, each.name()])),
  ];
}

const settings = [...settingsOf(createProgram()), ...settableLimits.map(({ key }) => `key limits.${key}`)];
const listed = Object.values(waysBack).flatMap(({ keys = [], options = [] }) => [
  ...keys.map((key) => `key ${key}`),
  ...options,
]);

test("every command, option and key that release 0.8.0 lacks has a way back, or is listed as leaving no state", () => {
  const lines = readFileSync(join(projectRoot, "test/fixtures/settings-0.8.0.txt"), "utf8").split("\n");
  const earlier = new Set(
    lines.flatMap((line) => {
      const [path = "", options = ""] = line.split(": ");
      return [path, ...options.split(" ").map((option) => `${path} ${option}`.trim())];
    }),
  );
  const known = [...listed, ...withoutState];
  const isKnown = (setting: string) =>
    known.some(
      (each) => setting === each || setting.startsWith(`${each} `) || setting.startsWith(`${each}=`),
    );
  expect(settings.filter((each) => !earlier.has(each) && !isKnown(each))).toEqual([]);
});

test("the table names only settings that exist", () => {
  expect([...listed, ...withoutState].filter((each) => !settings.includes(each))).toEqual([
    "key backup-command",
  ]);
});

test("a capability has steps or a warning exactly if the status can report it as used", () => {
  const differing = capabilities.filter(
    (each) => (waysBack[each].undo === "needless" && !waysBack[each].warning) === !!featureOf(each).isUsed,
  );
  // Only a request uses these.
  expect(differing).toEqual(["lease-lengths", "consul-move"]);
});
