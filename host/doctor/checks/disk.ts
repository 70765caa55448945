/** A full disk stops a node: leases cannot be journaled, so no address can be allocated. */
import type { Check } from "../check.ts";
import type { DiskSpace } from "../host-view.ts";

/** Room for twice the journal of thousands of containers, including its log. */
const freeBytesMin = 64 * 1024 * 1024;

export interface DiskFacts extends DiskSpace {
  readonly directory: string;
}

export const disk: Check<DiskFacts> = {
  name: "disk",
  read: (host, { dataDir }) => {
    // The data directory is created at the first start.
    for (let directory = dataDir; ; directory = directory.replace(/\/[^/]*$/, "") || "/") {
      const space = host.space(directory);
      if (space) return { ...space, directory };
      if (directory === "/") return undefined;
    }
  },
  whyUnknown: () => "the file system does not report its free space",
  judge: ({ freeBytes, directory }) => {
    if (freeBytes >= freeBytesMin) return [];
    const freeMib = Math.floor(freeBytes / 1024 / 1024);
    return [
      {
        summary: `the disk of ${directory} is full: ${freeMib} MiB are free, and Heddle cannot store addresses and keys`,
        fix: "journalctl --vacuum-size=100M && apt-get clean",
      },
    ];
  },
};
