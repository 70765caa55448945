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
    return [{ code: "host-disk", facts: { directory, freeMib, cleanUps } }];
  },
};

function cleanUpsOn(host: HostView, { device }: DiskSpace): string[] {
  return cleanUpsByDirectory
    .filter(([directory]) => device !== undefined && host.space(directory)?.device === device)
    .map(([, command]) => command);
}
