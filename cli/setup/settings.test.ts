import { expect, test } from "vitest";
import { parseConfig } from "../config/parse-config.ts";
import { Settings } from "./settings.ts";

const of = (text: string) => new Settings("heddle.yaml", text);

test("with() adds a block after the operator's lines, and names its command", () => {
  const settings = of("zone: b\nlimits:\n  agents: 5").with("join", {
    server: "[::1]:8502",
    node: undefined,
  });
  expect(settings.text).toBe(`zone: b
limits:
  agents: 5

# Begin of the settings of \`heddle join\`. You may edit them.
server: "[::1]:8502"
# End of the settings of \`heddle join\`.
`);
  expect(settings.owner).toBe("join");
  expect(settings.with("join", { server: "[::1]:8502" }).text).toBe(settings.text);
});

test("with() replaces a value in the block, also a list, and keeps the lines around it", () => {
  const { text } = of("").with("join", { server: "a:1", node: "n" });
  const edited = `${text.replace('server: "a:1"', "server:\n  - a:1\n  - b:1\n# mine")}zone: b\n`;
  const settings = of(edited).with("join", { server: "c:1", advertise: "192.0.2.1" });
  expect(settings.text.split("\n").filter((line) => !line.includes("settings of"))).toEqual([
    'server: "c:1"',
    "# mine",
    'node: "n"',
    'advertise: "192.0.2.1"',
    "zone: b",
    "",
  ]);
});

test("with() accepts the operator's line if it has the same value, and refuses another value", () => {
  const settings = of("# mine\nnode: a\n");
  expect(settings.with("init", { node: "a" }).text.match(/node:/g)).toHaveLength(1);
  expect(() => settings.with("init", { node: "b" })).toThrow(
    "heddle.yaml, line 2 sets node to another value",
  );
});

test("a block whose last line was deleted reaches to the end of the file", () => {
  const text = of("")
    .with("init", { acl: "deny" })
    .text.replace(/# End.*\n/, "");
  expect(of(text).with("init", { acl: "allow", node: "n" }).text).toMatch(/\nacl: "allow"\nnode: "n"\n$/);
});

test.each([
  ["JSON", '{\n  "zone": "b",\n  "upstream": ["192.0.2.1", "192.0.2.2"],\n  "limits": { "agents": 5 }\n}\n'],
  ["one line in braces", "# mine\n--- {zone: b, upstream: [192.0.2.1, 192.0.2.2], limits: {agents: 5}}"],
  [
    "indented",
    "# mine\n---\n  zone: b\n  upstream:\n  - 192.0.2.1\n  - 192.0.2.2\n  limits:\n    agents: 5\n",
  ],
  [
    "ended by dots",
    "zone: b\r\nupstream: 192.0.2.1 192.0.2.2\r\nlimits:\r\n  agents: 5\r\n...\r\n# mine\r\n",
  ],
  ["divided by carriage returns", "zone: b\rupstream: 192.0.2.1 192.0.2.2\rlimits:\r  agents: 5\r"],
])("with() keeps the meaning and the comments of a file that is %s", (_, text) => {
  const settings = of(text).with("init", { acl: "deny" });
  expect(settings.keys.map((key) => settings.value(key))).toEqual(["b", "192.0.2.1 192.0.2.2", "deny"]);
  expect(parseConfig("", settings.text).limits).toMatchObject([{ key: "agents", value: "5" }]);
  expect(settings.text.includes("# mine")).toBe(text.includes("# mine"));
  expect(settings.with("init", { acl: "deny" }).text).toBe(settings.text);
  const line = text.split("\n").findIndex((each) => each.includes("zone")) + 1;
  expect(() => of(text).with("init", { zone: "c" })).toThrow(`line ${line} sets zone`);
});
