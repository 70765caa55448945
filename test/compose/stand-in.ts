/** The image that stands in for all images of a Compose file: busybox, and `stand-in.c` with each C library. */
import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { run, runAsync } from "../lab/command.ts";

export const standInImage = "stand-in";

const compilers = { glibc: "gcc", musl: "musl-gcc" } as const;
export type Library = keyof typeof compilers;
export const libraries = Object.keys(compilers) as readonly Library[];

/** Returns the path of the image's tar file. */
export function buildStandIn(directory: string): string {
  const root = join(directory, "stand-in");
  mkdirSync(join(root, "bin"), { recursive: true });
  const source = join(import.meta.dirname, "stand-in.c");
  for (const library of libraries)
    run([compilers[library], "-static", "-pthread", "-o", join(root, library), source]);
  copyFileSync("/bin/busybox", join(root, "bin/sh"));
  run(["tar", "-C", root, "-cf", `${root}.tar`, "."]);
  return `${root}.tar`;
}

export function serveCommand(service: string, ports: readonly number[]): string[] {
  return ["/musl", "serve", service, ...ports.map(String)];
}

/** Returns the answer to each question of `stand-in.c`. `program` is its command line without arguments. */
export async function ask(
  program: readonly string[],
  questions: readonly string[],
): Promise<Map<string, string>> {
  const { status, stdout, stderr } = await runAsync([...program, "ask", ...new Set(questions)]);
  if (status !== 0) throw new Error(`${program.join(" ")}: status ${status}: ${stderr}`);
  const lines = stdout.split("\n").filter(Boolean);
  return new Map(lines.map((line) => line.split("\t") as [string, string]));
}
