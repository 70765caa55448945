/** The agent's fast path on kernels that cannot run it, and its row of the status. */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "../../base/clock/index.ts";
import type { AgentContext } from "../../daemon/agent/agent-part.ts";
import { Teardown } from "../../daemon/process/teardown.ts";
import type { TrafficControl } from "../../kernel/index.ts";
import { refusal } from "../../kernel/refusal.ts";
import { MemoryKernel } from "../../test/fakes/kernel/memory-kernel.ts";
import { formerSettings, formerSettingsPath } from "./former-settings.ts";
import type { FastPathStatus } from "./kernel/index.ts";
import { startNodeFastPath } from "./node-fast-path.ts";
import { fastPathComponent } from "./report.ts";

function directory(): string {
  const path = mkdtempSync(join(tmpdir(), "heddle-fast-path-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

const refuse = (operation: string, errno: "EINVAL" | "EPERM") => () => {
  throw refusal(operation, errno);
};

test.each<[string, Partial<TrafficControl>, string, RegExp]>([
  [
    "lacks tcx",
    { attached: refuse("list the tcx programs of link 1", "EINVAL") },
    "ok",
    /lacks BPF with tcx, which came with Linux 6\.6$/,
  ],
  [
    "forbids bpf(2)",
    { attached: refuse("list the tcx programs of link 1", "EPERM") },
    "degraded",
    /link 1: Linux answers EPERM.*--no-fast-path/,
  ],
  [
    "forbids BPF maps",
    { attached: () => undefined, load: refuse("create BPF map steps", "EPERM") },
    "degraded",
    /steps: Linux answers EPERM.*--no-fast-path/,
  ],
])(
  "a kernel that %s stays unchanged, and the log, the status and the metrics say so",
  async (_, control, state, cause) => {
    const kernel = Object.assign(new MemoryKernel(), {
      trafficControl: async () => control,
    });
    const dataDir = directory();
    const lines: string[] = [];
    const log = { [state === "ok" ? "info" : "warn"]: (_: object, text: string) => lines.push(text) };
    const context = {
      options: { fastPath: true, dataDir },
      kernel,
      clock: systemClock,
      log,
      teardown: new Teardown(),
    };
    const fastPath = await startNodeFastPath(context as unknown as AgentContext, () => []);
    const [row] = fastPath.status();
    expect(row).toMatchObject({
      state,
      summary: expect.stringMatching(cause),
      details: { active: false },
    });
    expect(row?.summary).toMatch(/^not active, so packets take the normal path: /);
    expect(lines).toEqual([`fast path: ${row?.summary}`]);
    expect(fastPath.metrics()[0]).toMatchObject({ name: "heddle.fast_path.active", values: [{ value: 0 }] });
    expect(await kernel.nftTable("inet", "heddle_fast_path")).toBeUndefined();
    expect(existsSync(formerSettingsPath(dataDir))).toBe(false);
  },
);

test("the former settings survive in their file, but count only for the same kernel", () => {
  const kernel = new MemoryKernel();
  const dataDir = directory();
  expect(formerSettings(dataDir, kernel).load()).toEqual({});
  const settings = { nf_conntrack_tcp_be_liberal: "0", nf_conntrack_tcp_timeout_unacknowledged: "300" };
  formerSettings(dataDir, kernel).save(settings);
  expect(formerSettings(dataDir, kernel).load()).toEqual(settings);
  expect(formerSettings(dataDir, { netnsId: `${kernel.netnsId}0` }).load()).toEqual({});
});

const idle: FastPathStatus = {
  isActive: true,
  hits: 0,
  misses: 0,
  uplinks: ["eth0"],
  containers: 1,
  shaped: [],
  unknowns: [],
  problems: [],
};
const limit = { what: "the match limit", reach: { kind: "host" } } as const;
const problems = [{ what: "link eth1", code: "KERNEL_REFUSED", message: "attach: refused" }] as const;

test.each<[Partial<FastPathStatus>, string, string]>([
  [{}, "ok", "active on 1 container link, eth0; no packets yet"],
  [{ hits: 99_999, misses: 1 }, "ok", "active on 1 container link, eth0; hit rate 99.9% of 100,000 packets"],
  [
    { unknowns: [{ what: "the qdisc ingress", reach: { kind: "links", names: ["hd1"] } }] },
    "ok",
    "active on 1 container link, eth0; no packets yet; packets through hd1 take the normal path, because the cache does not know the qdisc ingress",
  ],
  [
    { isActive: false, unknowns: [limit, limit] },
    "ok",
    "not active; all packets take the normal path, because the cache does not know the match limit, and 1 further thing (see `heddle doctor`)",
  ],
  [
    { problems },
    "degraded",
    "incomplete at link eth1: attach: refused; retrying within a minute; see the log",
  ],
  [
    { problems, isActive: false },
    "degraded",
    "not active: attach: refused; retrying within a minute; see the log",
  ],
])("the status for %j is %s: %s", (change, state, summary) => {
  expect(fastPathComponent({ ...idle, ...change })).toMatchObject({ state, summary });
});
