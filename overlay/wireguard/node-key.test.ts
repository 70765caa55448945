import { readFileSync, statSync, writeFileSync } from "node:fs";
import { beforeEach, expect, test } from "vitest";
import { testDirectory } from "../../test/fixtures/directory.ts";
import { keyPath, NodeKey } from "./node-key.ts";

let directory: string;
let key: NodeKey;

beforeEach(() => {
  directory = testDirectory();
  key = new NodeKey(directory, "id", 0);
  key.settle(undefined);
});

test("keeps the key across a restart, in a file that only its owner reads", () => {
  expect(new NodeKey(directory, "id", 1).publicKey).toBe(key.publicKey);
  expect(statSync(keyPath(directory)).mode & 0o777).toBe(0o600);
});

test("uses the previous key until the new one is published, also after a restart, and then deletes it", () => {
  const published = key.publicKey;
  const previous = key.privateKeyFor(published);
  key.rotate(1);
  const restarted = new NodeKey(directory, "id", 2);
  restarted.settle(published);
  expect(restarted.privateKeyFor(published)).toBe(previous);
  expect(restarted.privateKeyFor(key.publicKey)).not.toBe(previous);
  restarted.settle(key.publicKey);
  expect(readFileSync(keyPath(directory), "utf8")).not.toContain(previous);
});

test("replaces the key of a cloned machine, and a damaged one", () => {
  expect(new NodeKey(directory, "clone", 1).publicKey).not.toBe(key.publicKey);
  writeFileSync(keyPath(directory), '{"nodeId":"id","createdAtMs":0,"current":{}}');
  expect(new NodeKey(directory, "id", 1).publicKey).toHaveLength(44);
});
