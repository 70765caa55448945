/** The production guide, and the replacement of a server after it, work as they are written. */
import { test } from "vitest";
import { Reader } from "../manual/reader.ts";

const reader = new Reader();

test(
  "three empty machines become a fabric that survives the loss of one, and a fourth replaces one",
  { timeout: 900_000 },
  () => reader.follow(["guides/production.md", "guides/replace-a-server.md"]),
);
