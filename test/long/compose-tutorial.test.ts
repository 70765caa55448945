/** The tutorial for Compose works as it is written, with Compose and Traefik. */
import { test } from "vitest";
import { installCompose } from "../manual/compose-programs.ts";
import { Reader } from "../manual/reader.ts";

test(
  "the commands of compose.md print what it shows",
  () => new Reader().follow("tutorials/compose.md", installCompose),
  900_000,
);
