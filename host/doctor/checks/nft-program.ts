/** Heddle needs a recent nft(8) to load its rules. */
import type { Check } from "../check.ts";

/** The oldest tested version, from Debian 11. 0.9.3 refuses the table. */
const oldest = [0, 9, 8] as const;

export interface NftFacts {
  /** Undefined if nft is not installed. */
  readonly version?: string;
  readonly osRelease: string;
}

export const nftProgram: Check<NftFacts> = {
  name: "nft",
  read: async (host) => {
    const [, version] = /v(\d+(?:\.\d+)*)/.exec((await host.run(["nft", "--version"])) ?? "") ?? [];
    return { ...(version !== undefined && { version }), osRelease: host.read("/etc/os-release") ?? "" };
  },
  judge: (facts) =>
    facts.version === undefined || isOlder(facts.version.split(".").map(Number))
      ? [{ code: "host-nft", facts: { ...facts, needed: oldest.join(".") } }]
      : [],
};

function isOlder(version: readonly number[]): boolean {
  for (const [at, part] of oldest.entries()) {
    const own = version[at] ?? 0;
    if (own !== part) return own < part;
  }
  return false;
}
