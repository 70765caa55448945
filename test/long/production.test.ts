/** The production guide works as it is written. */
import { afterAll, test } from "vitest";
import { Reader } from "../manual/reader.ts";

const reader = new Reader();
afterAll(() => reader.dispose());

test("three empty machines become a fabric that survives the loss of one", { timeout: 900_000 }, () =>
  reader.follow("guides/production.md"),
);
