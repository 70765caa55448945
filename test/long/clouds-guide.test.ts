/** The guide to clouds works as it is written, on machines at four sites that are 100 ms apart. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "vitest";
import { run } from "../lab/command.ts";
import { sites } from "../lab/distant-lab.ts";
import { Reader } from "../manual/reader.ts";

const reader = new Reader({ s1: sites.cloud, s2: sites.twin, s3: sites.hosting, n1: sites.office });

/** The kernel of the tests may have no WireGuard, so the reader takes the guide's advice for that case. */
const adapt = (text: string) => text.replaceAll(/^heddle (?:init|join) .*/gm, "$& --wireguard-go");

test("the commands of clouds.md print what it shows", () => {
  const program = run(["sh", "-c", "command -v wireguard-go"]).trim();
  return reader.follow([{ path: "guides/clouds.md", adapt }], ({ root }) =>
    copyFileSync(program, join(root, "usr/bin/wireguard-go")),
  );
}, 1_200_000);
