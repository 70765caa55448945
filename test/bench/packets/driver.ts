/** Compiles and runs driver.c, which holds both ends of every connection. */
import { join } from "node:path";
import { run } from "../../lab/command.ts";

/** `flows` are requests that take turns on 1,000 connections. */
export type Work = "stream" | "requests" | "connections" | "flows";

export interface PacketPath {
  readonly client: { readonly netns: string };
  readonly server: { readonly netns: string };
  /** The server's address, or one that is translated to it. */
  readonly address: string;
}

/** Returns, for each path, its work per CPU second in each round. */
export type Driver = (work: Work, rounds: number, paths: readonly PacketPath[]) => number[][];

export const serverPort = 8080;
const runMaxMs = 30 * 60_000;

/** `clock` names the clock of clock_gettime(2) that counts as CPU time. */
export function compileDriver(directory: string, clock = "CLOCK_THREAD_CPUTIME_ID"): Driver {
  const program = join(directory, "driver");
  run(["gcc", "-O2", "-Wall", `-DCLOCK=${clock}`, "-o", program, join(import.meta.dirname, "driver.c")]);
  return (work, rounds, paths) => {
    const ends = paths.map(({ client, server, address }) =>
      [client.netns, server.netns, address, serverPort].join(),
    );
    const lines = run([program, work, `${rounds}`, ...ends], { timeoutMs: runMaxMs })
      .trim()
      .split("\n");
    return paths.map((_path, index) => lines.map((line) => Number(line.split(" ")[index])));
  };
}
