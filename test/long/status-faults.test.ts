/**
 * `heddle status --fabric` names the cause of every kind of outage within 15 s, and is ok 15 s after its healing
 * (test/chaos/status/judge.ts). The three labs mostly wait, so they run at the same time. Each has a process and a sandbox
 * of its own, because the commands of one would delay the probes of the others.
 */
import { join } from "node:path";
import { test } from "vitest";
import { allKinds } from "../chaos/lab/faults/plan.ts";
import { roundCount } from "../chaos/lab/status/outages.ts";
import type { StatusResult } from "../chaos/status/watch.ts";
import { runAsync } from "../lab/command.ts";
import { projectRoot } from "../rules/source-files.ts";

const timeoutMs = 900_000;
// Bad weather loses no probe for 15 s.
const planned = allKinds.filter((kind) => kind !== "weather").map((kind) => `${kind} `);
// ACLs that are switched on lose no name either, so only the return of that status is judged.
const added = ["split", "small MTU", "firewall", "lost BGP session", "failing check", "full pool"];

test.concurrent.for([
  { lab: "lab", options: ["--rounds", `${roundCount}`, "--json"], kinds: [...planned, ...added] },
  { lab: "clouds", options: [], kinds: ["narrow", "kill", "unplug", "cut b from c", "cut c from all"] },
  { lab: "links", options: ["--json"], kinds: ["cut dc1 from dc2", "cut dc3 from dc1 and dc2"] },
])(
  "the status names every kind of outage of chaos:$lab",
  { timeout: timeoutMs },
  async ({ lab, options, kinds }, { expect }) => {
    const node = (path: string) => [process.execPath, join(projectRoot, "test", path)];
    const command = [
      ...node("world.ts"),
      ...node(`chaos/${lab}/main.ts`),
      "--seed",
      "0",
      "--minutes",
      "0",
      ...options,
    ];
    const { status, stdout, stderr } = await runAsync(command, { timeoutMs });
    expect(stdout, stderr).not.toBe("");
    const { outages, verdicts } = JSON.parse(stdout) as StatusResult;
    expect(
      verdicts.flatMap(({ against }) => against),
      stderr,
    ).toEqual([]);
    expect(kinds.filter((kind) => !outages.some((title) => title.startsWith(kind)))).toEqual([]);
    expect(status).toBe(0);
  },
);
