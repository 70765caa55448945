import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import { readAgentToken } from "./agent-token.ts";

test("readAgentToken() takes the last configuration file with a token, unless Consul has persisted one", () => {
  const config = testDirectory();
  const data = testDirectory();
  const write = (name: string, text: string) => writeFileSync(join(config, name), text);
  write("a.hcl", 'acl { tokens { default = "other" } }\nports { dns = 53 }');
  write("broken.hcl", "acl {");
  mkdirSync(join(config, "folder.json"));
  expect(readAgentToken("dns", config, data)).toBeUndefined();
  write("b.hcl", 'acl = { enabled = true\n tokens = { dns = "first" } }');
  expect(readAgentToken("dns", config, data)).toBe("first");
  write("c.json", '{"acl": {"tokens": {"dns": "second"}}}');
  write("d.json.old", '{"acl": {"tokens": {"dns": "unused"}}}');
  writeFileSync(join(data, "acl-tokens.json"), '{"agent": "other", "dns": "persisted"}');
  expect(readAgentToken("dns", config, undefined)).toBe("second");
  expect(readAgentToken("dns", config, data)).toBe("persisted");
});
