/**
 * Decides which releases may work together. Pure. A release works beside the previous one until `heddle upgrade finish`
 * raises the fabric's level (store/level.ts). The newer of two peers decides, because only it knows both.
 */
import { FabricError } from "../../base/errors/index.ts";
import { levels } from "../../store/index.ts";

/** Returns 0 for a text that is no version. Every release after 0.N has a higher level than N. */
export function levelOf(version: string): number {
  const [, major = 0, minor = 0] = /^(\d{1,4})\.(\d{1,4})\.\d/.exec(version) ?? [];
  return Number(major) * 10_000 + Number(minor);
}

/** Returns the first release of a level. */
export function releaseAt(level: number): string {
  return `0.${level}.0`;
}

/** A peer chooses its version, so only a number of a release gets into a sentence. */
export function describeRelease(version: string | undefined): string {
  return /^\d{1,4}\.\d{1,4}\.\d{1,4}/.exec(version ?? "")?.[0] ?? "an earlier release";
}

/**
 * Returns the error for a peer whose release is below the level. `action` names the peer. The code is one that every release
 * knows, so that the peer shows the message.
 */
export function refusalBelow(level: number, action: string, version: string): FabricError | undefined {
  if (levelOf(version) >= level) return undefined;
  return new FabricError(
    "CONTROL_PROTOCOL",
    `${action}: it runs ${describeRelease(version)}, and the fabric needs ${releaseAt(level)} or later`,
    { fix: `upgrade Heddle on that host to ${releaseAt(levels.own)}` },
  );
}
