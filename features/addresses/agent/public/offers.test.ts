import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { offersFile, readOffers, writeOffers } from "./offers.ts";

test("offers outlast the agent, a damaged file counts as empty, and no offers leave no file", () => {
  const runDir = mkdtempSync(join(tmpdir(), "heddle-offers-"));
  onTestFinished(() => rmSync(runDir, { recursive: true }));
  const file = offersFile(runDir);
  const offers = new Map([["kubernetes/c/shop/web", { ports: [80, 443] }]]);
  writeOffers(file, offers);
  expect(readOffers(file)).toEqual(offers);
  writeFileSync(file, '[["a", {"ports": ["80 : drop"]}]]');
  expect(readOffers(file).size).toBe(0);
  writeOffers(file, new Map());
  expect(existsSync(file)).toBe(false);
});
