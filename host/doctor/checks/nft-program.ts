/** Heddle needs a recent nft(8) to load its rules. */
import type { Check } from "../check.ts";
import { installCommand } from "../packages.ts";

/** The oldest tested version, from Debian 11. 0.9.3 refuses the table. */
const oldest = [0, 9, 8] as const;

export interface NftFacts {
  /** Undefined if nft is not installed. */
  readonly version?: string;
  readonly osRelease: string;
}

export const nftProgram: Check<NftFacts> = {
  name: "nft",
  code: "host-nft",
  read: async (host) => {
    const [, version] = /v(\d+(?:\.\d+)*)/.exec((await host.run(["nft", "--version"])) ?? "") ?? [];
    return { ...(version !== undefined && { version }), osRelease: host.read("/etc/os-release") ?? "" };
  },
  judge: ({ version, osRelease }) => {
    const fix = installCommand(osRelease, { debian: "nftables", redhat: "nftables" });
    if (version === undefined)
      return [{ summary: "the program nft is missing, and Heddle needs it to load its packet filter", fix }];
    if (!isOlder(version.split(".").map(Number))) return [];
    const needed = oldest.join(".");
    return [{ summary: `nft ${version} is too old for Heddle's packet filter, which needs ${needed}`, fix }];
  },
};

function isOlder(version: readonly number[]): boolean {
  for (const [at, part] of oldest.entries()) {
    const own = version[at] ?? 0;
    if (own !== part) return own < part;
  }
  return false;
}
