/** The guide to an etcd of the operator, and the replacement of a server after it, work as they are written. */
import { test } from "vitest";
import { Reader } from "../manual/reader.ts";

test("three machines share the operator's etcd, and a fourth replaces one", { timeout: 900_000 }, () =>
  new Reader().follow("guides/own-etcd.md"),
);
