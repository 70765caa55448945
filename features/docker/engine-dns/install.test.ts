import {
  chmodSync,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { beforeEach, expect, test } from "vitest";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import { serversIn, withServers } from "./daemon-json.ts";
import { installEngineDns, uninstallEngineDns } from "./install.ts";

const runDir = "/run/heddle";
let directory: string;
let path: string;
beforeEach(() => {
  directory = testDirectory();
  path = join(directory, "daemon.json");
});

const install = (dryRun = false) => installEngineDns({ path, runDir, dryRun }, undefined);
const text = () => readFileSync(path, "utf8");

test("a missing file is created, kept by a second run, and removed again", () => {
  expect([install(true).kind, readdirSync(directory)]).toEqual(["write", []]);
  expect([install().kind, install().kind]).toEqual(["write", "keep"]);
  expect(JSON.parse(text())).toEqual({ dns: ["169.254.1.1"] });
  expect([uninstallEngineDns({ path })?.kind, readdirSync(directory)]).toEqual(["remove", []]);
});

test.each([
  ["", '{\n  "dns": [\n    "169.254.1.1"\n  ]\n}\n'],
  ['{"debug":true}', '{"dns": ["169.254.1.1"],"debug":true}'],
  ['\ufeff{\r\n    "mtu": 1400\r\n}', '\ufeff{\r\n    "dns": ["169.254.1.1"],\r\n    "mtu": 1400\r\n}'],
  [
    '{ "dns-search": ["a"], "dns" : [\n"10.0.0.2"\n] }',
    '{ "dns-search": ["a"], "dns": ["169.254.1.1", "10.0.0.2"] }',
  ],
  ['{ "dns": ["10.0.0.2", "169.254.1.1"] }', '{ "dns": ["169.254.1.1", "10.0.0.2"] }'],
])("%j keeps its layout, and the undo restores every byte", (before, after) => {
  writeFileSync(path, before);
  install();
  expect(text()).toBe(after);
  uninstallEngineDns({ path });
  expect([text(), readdirSync(directory)]).toEqual([before, ["daemon.json"]]);
});

test("a rewrite of the whole file keeps all digits of a number", () => {
  writeFileSync(path, '{"dns": null, "default-ulimits": {"memlock": {"Hard": 9223372036854775807}}}');
  install();
  expect([serversIn(text(), path), text()]).toEqual([
    ["169.254.1.1"],
    expect.stringContaining("9223372036854775807"),
  ]);
});

test("the undo keeps what the user has changed since", () => {
  writeFileSync(path, '{\n  "debug": true\n}\n');
  install();
  writeFileSync(path, text().replace("true", "false"));
  uninstallEngineDns({ path });
  expect(text()).toBe('{\n  "debug": false\n}\n');
});

test("the undo leaves a setting that the user wrote, and that of another agent", () => {
  writeFileSync(path, '{"dns": ["169.254.1.1"]}');
  expect([install().kind, uninstallEngineDns({ path })]).toEqual(["keep", undefined]);
  writeFileSync(path, "{}");
  install();
  expect(uninstallEngineDns({ path, runDir: "/run/other" })).toBeUndefined();
  expect(text()).toContain("169.254.1.1");
});

test("a link and the mode of its file stay", () => {
  const target = join(directory, "managed.json");
  writeFileSync(target, "{}");
  chmodSync(target, 0o600);
  symlinkSync(target, path);
  install();
  expect([lstatSync(path).isSymbolicLink(), statSync(target).mode & 0o777]).toEqual([true, 0o600]);
});

test.each([
  ['{"debug": true,}', "it is not JSON"],
  ["[]", "it is not a JSON object"],
  ['{"dns": "10.0.0.2"}', '"dns" is not a list'],
])("%s is refused by its cause, and nothing is written", (before, cause) => {
  writeFileSync(path, before);
  expect(install).toThrow(cause);
  expect([text(), existsSync(`${path}.heddle`)]).toEqual([before, false]);
});

test("an edit changes the key dns and no other setting", async () => {
  const servers = fc.array(fc.ipV4(), { maxLength: 3 });
  const settings = fc.dictionary(
    fc.constantFrom("a", "dns-opts", 'x"dns'),
    fc.oneof(fc.record({ dns: servers }), fc.constant('"dns": []')),
  );
  await fc.assert(
    fc.property(
      settings,
      fc.option(servers, { nil: undefined }),
      servers,
      fc.nat(4),
      (others, dns, next, indent) => {
        const edited = withServers(JSON.stringify({ ...others, dns }, undefined, indent), "f", next);
        expect(serversIn(edited, "f")).toEqual(next);
        expect(JSON.stringify({ ...JSON.parse(edited), dns: undefined })).toBe(JSON.stringify(others));
      },
    ),
  );
});
