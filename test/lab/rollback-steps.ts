/** Asks a running machine what a rollback needs, without changing it. */
import type { Host } from "./host.ts";

/** Returns the refusal, or the empty string if the rollback is accepted. */
export function rollbackRefusal(host: Host, release: string): string {
  const { status, stderr } = host.tryRun(
    host.heddle("down", "--rollback", release, "--dry-run", "--data-dir", host.dataDir),
  );
  return status === 0 ? "" : stderr;
}

/** Returns the arguments of each command of this program that the refusal names. */
export function stepsOf(refusal: string, program: "heddle" | "kubectl"): string[][] {
  return [...refusal.matchAll(/`(\w+) ([^`]+)`/g)].flatMap(([, name, rest = ""]) =>
    name === program ? [rest.split(" ")] : [],
  );
}
