import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { flawsOfLists } from "./installed-lists.ts";
import { listText } from "./network-list.ts";

test("flawsOfLists() names only what Heddle's own entries will be refused for", async () => {
  const directory = mkdtempSync(join(tmpdir(), "lists-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const files = {
    "1.conflist": listText("shop", "shop"),
    "2.conflist": JSON.stringify({
      name: "heddle",
      plugins: [
        { type: "heddle", ipMasq: true },
        { type: "portmap", snat: true },
      ],
    }),
    "3.conf": JSON.stringify({ name: "lost", type: "bridge", bridge: "br0", ipam: { type: "heddle" } }),
    "4.json": "{",
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  expect(await flawsOfLists({ network: () => undefined }, [directory, join(directory, "none")])).toEqual([
    expect.stringMatching(/"heddle" has keys without effect in Heddle: "ipMasq";/),
    expect.stringMatching(/"lost" has no key "network"/),
  ]);
});
