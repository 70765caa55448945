/** `heddle lease`. */
import type { Command } from "commander";
import { define, remote } from "./options.ts";

export function defineLease(program: Command): void {
  remote(
    define(
      program,
      "lease",
      "show or set how long nodes work without a server, and how long their addresses wait for them",
      "heddle lease",
      "heddle lease --ordinary 14d",
      "heddle lease --ephemeral 10m",
    ),
  )
    .option("--ordinary <time>", "length of the lease of ordinary nodes, from 2h to 28d")
    .option("--ephemeral <time>", "length of the lease of ephemeral nodes, from 15s to 28d")
    .action(async (options) => (await import("../commands/lease.ts")).lease(options));
}
