/** A full disk stops a node: leases cannot be journaled, so no address can be allocated. */
import type { Check } from "../check.ts";
import type { DiskSpace, HostView } from "../host-view.ts";

/** Room for twice the journal of thousands of containers, including its log. */
const freeBytesMin = 64 * 1024 * 1024;
/** A small disk never has that much room, so it is judged by the share that is free. */
const freeShareMin = 1 / 4;

/** Commands that free space, by the directory in which they do. */
const cleanUpsByDirectory = [
  ["/var/log/journal", "journalctl --vacuum-size=100M"],
  ["/var/cache/apt/archives", "apt-get clean"],
] as const;

export interface DiskFacts extends DiskSpace {
  readonly directory: string;
  /** Commands that free space on this file system. */
  readonly cleanUps: readonly string[];
}

export const disk: Check<DiskFacts> = {
  name: "disk",
  code: "host-disk",
  read: (host, { dataDir }) => {
    // The data directory is created at the first start.
    for (let directory = dataDir; ; directory = directory.replace(/\/[^/]*$/, "") || "/") {
      const space = host.space(directory);
      if (space) return { ...space, directory, cleanUps: cleanUpsOn(host, space) };
      if (directory === "/") return undefined;
    }
  },
  whyUnknown: () => "the file system does not report its free space",
  judge: ({ freeBytes, totalBytes, directory, cleanUps }) => {
    if (freeBytes >= Math.min(freeBytesMin, totalBytes * freeShareMin)) return [];
    const freeMib = Math.floor(freeBytes / 1024 / 1024);
    return [
      {
        summary:
          freeMib === 0
            ? `the disk of ${directory} is full: less than 1 MiB is free, so Heddle may fail to store addresses and keys`
            : `the disk of ${directory} is nearly full: ${freeMib} MiB are free, and Heddle cannot store addresses and keys once they are used`,
        fix: cleanUps.join(" && ") || `delete files on the file system of ${directory}, or enlarge it`,
      },
    ];
  },
};

function cleanUpsOn(host: HostView, { device }: DiskSpace): string[] {
  return cleanUpsByDirectory
    .filter(([directory]) => device !== undefined && host.space(directory)?.device === device)
    .map(([, command]) => command);
}
