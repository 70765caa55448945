/**
 * Gives each test file its tier. The folder decides, so a new file needs no entry here. `npm run test:plan` prints
 * `TIER SECONDS PATH` for every file.
 *
 * The recorded seconds only order the files and divide the shares. No check judges them.
 */
import { hash } from "node:crypto";
import { recordedSeconds, type Seconds } from "./recorded-seconds.ts";
import { type TestFile, testFiles } from "./test-files.ts";

/** Add a share here, and to .github/workflows/test.yml, when `.ci/run` needs more than its 65 minutes. */
export const shares = [
  "share1",
  "share2",
  "share3",
  "share4",
  "share5",
  "share6",
  "share7",
  "share8",
] as const;
export const tiers = ["quick", "landing", ...shares] as const;
export type Tier = (typeof tiers)[number];

/** The files of these folders are divided among the shares. Of the others, unit tests are `quick`, and the rest is `landing`. */
const longFolders = /^test\/(?:chaos\/simulation|closed|compose|hosts|long|outward|packages)\//;

const exceptions = {
  // Heddle's main job. These files assert no duration, and need nothing from the cache.
  quick: [
    "base/text/quoting.test.ts",
    "daemon/server/replication/member/etcd-process.test.ts",
    "overlay/nft/fence.test.ts",
    "test/conformance/consul-answers.test.ts",
    "test/conformance/npm-client.test.ts",
    "test/contract/store-memory.test.ts",
    "test/e2e/cni.test.ts",
    "test/e2e/main-job.test.ts",
  ],
  // Unit tests that are too slow for the five minutes of `npm test`, and the newcomer's installation.
  landing: [
    "api/access/route-rights.test.ts",
    "api/consul/snapshot/snapshot.test.ts",
    "cli/declaration/as-written.test.ts",
    "cli/lock/key-lock.test.ts",
    "features/policy/suggest/suggest-policies.test.ts",
    "control/control.test.ts",
    "control/trust/authority.test.ts",
    "control/trust/enrollment.test.ts",
    "daemon/process/http/forwarding.test.ts",
    "daemon/server/trust-backend.test.ts",
    "dns/fast/cached-replies.test.ts",
    "dns/fast/worker-listener.test.ts",
    "dns/wire/codec.test.ts",
    "ipam/uniqueness.test.ts",
    "features/paths/monitor/path-queues.test.ts",
    "overlay/reconcile/reconciler.test.ts",
    "overlay/wireguard/mesh-prober.test.ts",
    "registry/kv/large-trees.test.ts",
    "store/movable-store.test.ts",
    "store/sqlite/kept-database.test.ts",
    "test/packages/oldest-npm.test.ts",
  ],
};

/**
 * Says how a file shares the machine. Without a mark, it is one of four equal files.
 *
 * - `preferred` judges seconds or lost packets, and mostly waits. It is one of four files, and gets the CPU first.
 * - `timed` judges them under a load of its own, which would starve three other files. It runs beside at most one.
 * - `alone` runs only beside `idle` files. Only one file can have this mark.
 * - `idle` only computes, and gets the CPU time that the other file leaves. Both kinds belong to the first share.
 */
export type Company = "preferred" | "timed" | "alone" | "idle";

const marks: Readonly<Record<Company, readonly string[]>> = {
  alone: ["test/long/status-faults.test.ts"],
  idle: [
    "cli/bundle/bundle.test.ts",
    "test/chaos/simulation/planted-bugs.test.ts",
    "test/chaos/simulation/simulation.test.ts",
  ],
  timed: [
    "features/policy/kernel/filter-under-load.test.ts",
    "test/e2e/tables.test.ts",
    "features/addresses/kernel/service/balancer-under-load.test.ts",
    "test/e2e/tenants.test.ts",
    "test/long/ageing.test.ts",
    "test/long/consul-site.test.ts",
    "test/long/data-plane.test.ts",
    "test/long/kubernetes-policy-changes.test.ts",
    "test/long/policy-changes.test.ts",
    "test/long/providers.test.ts",
  ],
  preferred: [
    "test/e2e/bgp.test.ts",
    "test/e2e/dead-node.test.ts",
    "test/e2e/direct.test.ts",
    "test/e2e/grow.test.ts",
    "test/e2e/peers.test.ts",
    "test/e2e/policies.test.ts",
    "test/long/chart-upgrade.test.ts",
    "test/long/distance.test.ts",
    "test/long/fault-lab.test.ts",
    "test/long/frr.test.ts",
    "test/long/kept-sockets.test.ts",
    "test/long/learned-servers.test.ts",
    "test/long/majority-reads.test.ts",
    "test/long/package-upgrade.test.ts",
    "test/long/survive.test.ts",
    "test/long/swarm-stacks.test.ts",
  ],
};

/** How many of the four workers a file occupies. */
const workersOf = { alone: 4, idle: 0, timed: 2, preferred: 1, none: 1 } as const;

/** The paths that this file names. A rule checks that they exist. */
export const namedPaths: readonly string[] = [exceptions, marks].flatMap((lists) =>
  Object.values(lists).flat(),
);

export interface PlannedFile extends TestFile {
  readonly tier: Tier;
  readonly seconds: number;
  readonly company: Company | undefined;
}

/** Returns the files in the order of their tiers. */
export function plannedFiles(files = testFiles(), seconds = recordedSeconds()): PlannedFile[] {
  const divided = divideAmongShares(seconds);
  const tierOf = ({ path, isUnit }: TestFile): Tier => {
    const named = listOf(exceptions, path);
    if (named) return named;
    if (isLong(path)) return divided.get(path) ?? shareByName(path);
    return isUnit ? "quick" : "landing";
  };
  return files
    .map((file) => ({
      ...file,
      tier: tierOf(file),
      seconds: seconds[file.path] ?? 0,
      company: listOf(marks, file.path),
    }))
    .toSorted((a, b) => tiers.indexOf(a.tier) - tiers.indexOf(b.tier));
}

function isLong(path: string): boolean {
  return isInFirstShare(path) || (longFolders.test(path) && !listOf(exceptions, path));
}

function isInFirstShare(path: string): boolean {
  return marks.alone.includes(path) || marks.idle.includes(path);
}

/**
 * Puts the longest file that is left into the shortest share. Only the recorded seconds count, so a new or deleted file
 * moves no other one, and consecutive landings still run every file.
 */
function divideAmongShares(seconds: Seconds): Map<string, Tier> {
  const costOf = (path: string) => (seconds[path] ?? 0) * workersOf[listOf(marks, path) ?? "none"];
  const first = [...marks.alone, ...marks.idle];
  const others = Object.keys(seconds).filter((path) => isLong(path) && !isInFirstShare(path));
  const loads = shares.map((share) => ({ share, cost: 0 }));
  const divided = new Map<string, Tier>();
  for (const path of [...first, ...others.toSorted((a, b) => costOf(b) - costOf(a))]) {
    const load = loads.reduce((best, each) => (each.cost < best.cost && !isInFirstShare(path) ? each : best));
    load.cost += costOf(path);
    divided.set(path, load.share);
  }
  return divided;
}

function shareByName(path: string): Tier {
  return shares[hash("sha256", path, "buffer").readUInt32BE() % shares.length] ?? shares[0];
}

function listOf<Name extends string>(
  lists: Readonly<Record<Name, readonly string[]>>,
  path: string,
): Name | undefined {
  return (Object.keys(lists) as Name[]).find((name) => lists[name].includes(path));
}

if (import.meta.main) {
  // A reader such as `head` may close the pipe.
  process.stdout.on("error", () => {});
  for (const { tier, seconds, path } of plannedFiles()) process.stdout.write(`${tier} ${seconds} ${path}\n`);
}
