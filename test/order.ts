/**
 * Sorts test files: the longest start first, so that no core waits for one long file at the end. Vitest knows the
 * durations of an earlier run, and in a new clone only file sizes.
 */
import { relative } from "node:path";
import { BaseSequencer, type Reporter, type TestModule, type TestSpecification } from "vitest/node";

/** The longest files of each suite, the longest first. `SlowestFiles` shows when a list is out of date. */
export const longest = {
  short: [
    "test/e2e/peers.test.ts",
    "test/e2e/docker.test.ts",
    "test/e2e/fast-path.test.ts",
    "test/e2e/direct.test.ts",
    "test/e2e/clouds.test.ts",
    "test/e2e/container-names.test.ts",
    "overlay/real-kernel.test.ts",
    "test/e2e/cli.test.ts",
    "test/packages/debian.test.ts",
    "test/e2e/bgp.test.ts",
    "test/e2e/service-addresses.test.ts",
    "test/e2e/datacenters.test.ts",
  ],
  long: [
    "test/long/kubernetes.test.ts",
    "test/long/releases.test.ts",
    // These mostly wait. They keep `production` from running beside Kubernetes, because both have three servers.
    "test/long/boot.test.ts",
    "test/long/docker-restarts-engine.test.ts",
    "test/long/docker-restarts-elsewhere.test.ts",
    "test/e2e/docker-restarts.test.ts",
    "test/long/production.test.ts",
    "test/long/status-faults.test.ts",
    "test/chaos/simulation/simulation.test.ts",
    "test/packages/debian.test.ts",
    "test/long/tutorials.test.ts",
    "test/long/compose.test.ts",
    "test/long/peers.test.ts",
    "test/e2e/recovery.test.ts",
    "test/long/kept-sockets.test.ts",
    "test/long/policies.test.ts",
    "test/e2e/clouds.test.ts",
    "test/long/server-days.test.ts",
    "test/long/compose-tutorial.test.ts",
    "test/long/engine-dns.test.ts",
    "test/long/host-networks.test.ts",
    "test/long/own-etcd.test.ts",
    // The labs of advice mostly wait too. Together at the end, they would leave the cores idle.
    "test/long/advice-filters.test.ts",
    "test/e2e/docker.test.ts",
    "test/e2e/trace.test.ts",
    "test/long/advice-machines.test.ts",
    "test/long/pods-and-containers.test.ts",
    "test/long/policy-changes.test.ts",
    "test/long/advice-nat.test.ts",
    "test/long/web.test.ts",
    "test/hosts/firewalls.test.ts",
    "test/long/advice-routing.test.ts",
    "test/long/sources.test.ts",
    "etcd/etcd-member.test.ts",
    "test/long/advice-routes.test.ts",
    "overlay/policy/filter-under-load.test.ts",
    "test/long/advice-names.test.ts",
  ],
} satisfies Record<string, readonly string[]>;

/** The files of these folders come next: most of them start a fabric. */
const slowFolders = /^test\/(?:chaos|e2e|hosts|long|manual|packages)\//;

/** Keeps Vitest's order otherwise. It has the files of a project together, so that unit tests can reuse a process. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    return sorted.toSorted((a, b) => this.#rank(a) - this.#rank(b));
  }

  #rank({ moduleId, project }: TestSpecification): number {
    const path = relative(this.ctx.config.root, moduleId);
    const first = longestOf(project.name);
    if (first.includes(path)) return first.indexOf(path);
    if (slowFolders.test(path)) return first.length;
    return first.length + (project.name === "system" ? 1 : 2);
  }
}

const slowestShown = 10;

/** Ends the run of a suite with its slowest files, and marks those that start late because `longest` lacks them. */
export class SlowestFiles implements Reporter {
  onTestRunEnd(files: readonly TestModule[]): void {
    if (
      files.length <= slowestShown ||
      !files.some(({ relativeModuleId }) => slowFolders.test(relativeModuleId))
    )
      return;
    const lines = files
      .map((file) => ({ file, seconds: Math.round(file.diagnostic().duration / 1000) }))
      .toSorted((a, b) => b.seconds - a.seconds)
      .slice(0, slowestShown)
      .map(({ file: { relativeModuleId: path, project }, seconds }) => {
        const remark = longestOf(project.name).includes(path) ? "" : " (not in test/order.ts)";
        return `${String(seconds).padStart(5)} s  ${path}${remark}\n`;
      });
    process.stdout.write(`Slowest files:\n${lines.join("")}`);
  }
}

function longestOf(project: string): readonly string[] {
  return project === "system" ? longest.short : longest.long;
}
