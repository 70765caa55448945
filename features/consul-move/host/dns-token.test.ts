import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../../../test/fixtures/directory.ts";
import { readDnsToken } from "./dns-token.ts";

test("readDnsToken() takes the last configuration file with a token, unless Consul has persisted one", () => {
  const config = testDirectory();
  const data = testDirectory();
  const write = (name: string, text: string) => writeFileSync(join(config, name), text);
  write("a.hcl", 'acl { tokens { default = "other" } }\nports { dns = 53 }');
  write("broken.hcl", "acl {");
  mkdirSync(join(config, "folder.json"));
  expect(readDnsToken(config, data)).toBeUndefined();
  write("b.hcl", 'acl = { enabled = true\n tokens = { dns = "first" } }');
  expect(readDnsToken(config, data)).toBe("first");
  write("c.json", '{"acl": {"tokens": {"dns": "second"}}}');
  write("d.json.old", '{"acl": {"tokens": {"dns": "unused"}}}');
  writeFileSync(join(data, "acl-tokens.json"), '{"agent": "other", "dns": "persisted"}');
  expect(readDnsToken(config, undefined)).toBe("second");
  expect(readDnsToken(config, data)).toBe("persisted");
});
