/** A program that resolves a name as the programs of Alpine do. It is static, so it runs in any container. */
import { join } from "node:path";
import { run } from "./command.ts";

/** Returns the path of the program, which takes a name and prints one address per line. */
export function buildMuslLookup(directory: string): string {
  const program = join(directory, "musl-lookup");
  run(["musl-gcc", "-static", "-o", program, join(import.meta.dirname, "../conformance/getaddrinfo.c")]);
  return program;
}
