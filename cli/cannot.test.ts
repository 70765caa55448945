import { expect, test } from "vitest";
import { cannot } from "./cannot.ts";

test.each([
  "reach the API at 127.0.0.1:8500: ECONNREFUSED; start Heddle",
  'check "web": it has no interval',
  "reload: the file is missing",
  "record that a tenant has a machine: the store is closed",
])("cannot() negates the operation of %j", (message) => {
  expect(cannot(message, "heddle status")).toBe(`cannot ${message}`);
});

test.each([
  "ACL not found",
  "the API returned status 403: Permission denied",
  "GET /v1/kv/a: no response within 10 s",
  "policy.yaml, line 3: read the port: it is no number",
  'check "web" is taken: another file defines it',
  "name 'a' aliases an existing query name",
])("cannot() names the command before %j, which begins with no operation", (message) => {
  expect(cannot(message, "heddle kv get")).toBe(`cannot run \`heddle kv get\`: ${message}`);
});

test("cannot() does not repeat its word", () => {
  expect(cannot("cannot open a: it is locked", "heddle up")).toBe("cannot open a: it is locked");
});
