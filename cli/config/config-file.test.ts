/** The configuration file of the processes: what it means, what it loses to, and how a mistake in it is reported. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { describe, expect, test } from "vitest";
import { FabricError } from "../../base/errors/index.ts";
import { suiteDirectory } from "../../test/fixtures/directory.ts";
import { createProgram } from "../program.ts";
import { ConfigFile } from "./config-file.ts";

const root = suiteDirectory();
const path = join(root, "heddle.yaml");

function command(name: string, ...args: readonly string[]): Command {
  const found = createProgram().commands.find((each) => each.name() === name);
  if (!found) throw new Error(`no command ${name}`);
  found.parseOptions([...args]);
  return found;
}

function flags(text: string | Uint8Array, role = command("up")): Readonly<Record<string, unknown>> {
  writeFileSync(path, text);
  return ConfigFile.read(path).flagsFor(role);
}

test("keys are the names of flags, values are their text", () => {
  const text = `# A node.
http: 127.0.0.1:8501
vxlan-port: 4790
zone: 010
upstream: [10.0.0.1, "tls://10.0.0.2#dns.example"]
http-host: heddle.example  consul.example
forward:
  - corp.example=10.0.0.3
docker: false
flap-damping: yes
insecure: no
`;
  expect(flags(text)).toEqual({
    http: "127.0.0.1:8501",
    vxlanPort: "4790",
    zone: "010",
    upstream: ["10.0.0.1", "tls://10.0.0.2#dns.example"],
    httpHost: ["heddle.example", "consul.example"],
    forward: ["corp.example=10.0.0.3"],
    docker: false,
    flapDamping: true,
  });
});

test("a comma before a space separates values, and another one belongs to its value", () => {
  expect(flags("node-meta: rack=a1, zone=b , teams=x,y")).toEqual({
    nodeMeta: ["rack=a1", "zone=b", "teams=x,y"],
  });
});

test("a list of pairs can be a mapping, as Consul's node_meta is", () => {
  expect(flags("node-meta:\n  rack: row 7\n  spare: ''\nforward: {corp.example: 10.0.0.3}\n")).toEqual({
    nodeMeta: ["rack=row 7", "spare="],
    forward: ["corp.example=10.0.0.3"],
  });
  expect(() => flags("node-meta: {rack: {row: 7}}")).toThrow("node-meta takes text");
});

test("a flag wins over the file, and a key of another role is skipped", () => {
  const text = "zone: file\nstore: memory\nhttp: 127.0.0.1:1\n";
  expect(flags(text, command("up", "--zone", "flag"))).toEqual({ http: "127.0.0.1:1" });
  expect(flags(text, command("server"))).toEqual({ store: "memory", http: "127.0.0.1:1" });
  expect(flags(text, command("agent"))).toEqual({ zone: "file", http: "127.0.0.1:1" });
});

test.each([
  ["a byte-order mark", "\uFEFFzone: a\nhttp: b\n"],
  ["Windows line ends", "zone: a\r\nhttp: b\r\n"],
  ["UTF-16", Buffer.from("\uFEFFzone: a\r\nhttp: b\r\n", "utf16le")],
  ["tabs", "zone:\ta\t\n\thttp: b\n"],
  ["blanks of a web page", "zone:\u00a0a\nhttp: b\n"],
  ["no last line end", "zone: a\nhttp: b"],
  ["JSON", '{"zone": "a", "http": "b"}'],
])("a file saved with %s reads like any other", (_, text) => {
  expect(flags(text)).toEqual({ zone: "a", http: "b" });
});

test.each([
  ["nothing", ""],
  ["comments", "# zone: a\n\n# http: b\n"],
  ["a mark", "\uFEFF"],
])("a file with only %s says nothing", (_, text) => {
  expect(flags(text)).toEqual({});
});

describe("a mistake is reported with its line and cause", () => {
  test.each([
    ["zone: a\nhtpp: x\n", 2, 'unknown option "htpp"; did you mean http?'],
    ["data_dir: x\n", 1, "did you mean data-dir?"],
    ["quite-something-else: x\n", 1, "see `heddle up --help`"],
    ["config: x\n", 1, 'unknown option "config"'],
    ["zone: a\n\nzone: b\n", 3, "Map keys must be unique"],
    ["zone: a\n \thttp: b\n", 2, "the indentation has a tab"],
    ["limits:\n  dns-udp-size: 1232\n\n    \tdns-rate: 5\n", 4, "the indentation has a tab"],
    ["zone:\n", 1, "zone has no value"],
    ["http = 127.0.0.1:8500\n", 1, "expected lines such as"],
    ["zone: [a, b]\n", 1, "expected one value"],
    ["zone: {a: b}\n", 1, "zone takes text"],
    ["zone: &a x\nhttp: *a\n", 2, "http takes text"],
    ["zone: &x7 a\n", 1, "is read as an anchor"],
    ["zone: a\nnode: !host b\n", 2, "is read as a tag"],
    ["insecure: perhaps\n", 1, "expected true or false"],
    ["zone: a\nlog-level: loud\n", 2, "Allowed choices are debug, info, warn, error"],
  ])("%j", (text, line, why) => {
    expect(() => flags(text)).toThrow(
      expect.objectContaining({
        code: "CLI_USAGE",
        message: expect.stringMatching(new RegExp(`^read .*heddle.yaml, line ${line}: `)),
      }),
    );
    expect(() => flags(text)).toThrow(why);
  });

  test("also when the process finds it later", () => {
    const role = command("up");
    const set = flags("zone: a\nhttp: nonsense\n", role);
    const error = new FabricError("DAEMON_OPTION_INVALID", 'read --http "nonsense": expected HOST:PORT');
    const located = ConfigFile.read(path).located(error, set, role);
    expect(located).toMatchObject({ code: error.code, details: { line: 2 } });
    expect(ConfigFile.read(path).located(error, {}, role)).toBe(error);
  });
});

test.each([
  ["```yaml\nzone: a\n```\n", 1],
  ["zone: a\r\n\r\n```\r\n", 3],
])("a fence of Markdown in %j is named at line %i", (text, line) => {
  expect(() => flags(text)).toThrow(`line ${line}: \`\`\` belongs to Markdown`);
});

test("`fast-path: false` differs from no line, and --no-fast-path overrides the file", () => {
  expect(flags("fast-path: false\n")).toEqual({ fastPath: false });
  expect(flags("no-fast-path: true\nfast-path: true\n")).toEqual({ fastPath: false });
  expect(command("up").opts()).not.toHaveProperty("fastPath");
  expect(flags("fast-path: true\n", command("agent", "--no-fast-path"))).toEqual({});
});
