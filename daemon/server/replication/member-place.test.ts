/** A machine has one name, so that `heddle forget` finds its node and its member. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parseIp } from "../../../base/addr/index.ts";
import { serverName } from "../server-identity.ts";
import { memberOf } from "./member-place.ts";

test("the member of a renamed host has the name that its node has kept", () => {
  const dataDir = mkdtempSync(join(tmpdir(), "heddle-member-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const place = { dataDir, address: parseIp("192.0.2.1") };
  writeFileSync(join(dataDir, "node.json"), JSON.stringify({ name: "before" }));
  expect(memberOf(place).name).toBe(serverName().toLowerCase());
  mkdirSync(join(dataDir, "identity"));
  expect(memberOf(place).name).toBe("before");
  expect(memberOf({ ...place, node: "Chosen" }).name).toBe("chosen");
});
