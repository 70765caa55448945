/** Against the real nft and the real iptables, as Docker uses them. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeEach, expect, test } from "vitest";
import { parseCidr } from "../../base/addr/index.ts";
import { requireSandbox } from "../../test/world.ts";
import { filterCommands, filterRemoval, type ListedFilter, relevantPart } from "./docker-filter.ts";

requireSandbox();
const directory = mkdtempSync(join(tmpdir(), "heddle-docker-filter-"));
const netns = `docker-filter-${process.pid}`;
spawnSync("ip", ["netns", "add", netns]);
afterAll(() => {
  rmSync(directory, { recursive: true });
  spawnSync("ip", ["netns", "delete", netns]);
});

function inside(...command: readonly string[]) {
  return spawnSync("nsenter", [`--net=/run/netns/${netns}`, ...command], { encoding: "utf8" });
}

function iptables(...args: readonly string[]): string {
  const { status, stdout, stderr } = inside("iptables-nft", ...args);
  expect(stderr.replace(/#.*\n/g, "")).toBe("");
  expect(status).toBe(0);
  return stdout;
}

function listed(): ListedFilter {
  const { stdout } = inside("nft", "-j", "list", "table", "ip", "filter");
  return relevantPart({ family: "ip", objects: stdout === "" ? [] : JSON.parse(stdout).nftables });
}

function apply(commands: readonly unknown[]): void {
  const file = join(directory, "commands.json");
  writeFileSync(file, JSON.stringify({ nftables: commands }));
  expect(inside("nft", "-j", "-f", file).stderr).toBe("");
}

beforeEach(() => {
  inside("nft", "flush", "ruleset");
});

const pools = [parseCidr("10.72.64.0/18"), parseCidr("fd72::/64")];
const desired = {
  networks: [{ name: "web", pools, backend: "auto", masquerade: true, policy: "isolated" as const }],
  publicRanges: [parseCidr("198.51.100.0/28")],
};
const commands = () => filterCommands(listed(), desired);
const call = "-m mark --mark 0x0/0x1000 -j HEDDLE-FORWARD";
const refusal = "-s 192.0.2.1/32 -j DROP";
const append = (rule: string) => iptables("-A", "FORWARD", ...rule.split(" "));
const forwardRules = () =>
  iptables("-S", "FORWARD").trim().replaceAll("-A FORWARD ", "").split("\n").slice(1);

function startDocker(): void {
  iptables("-N", "DOCKER-USER");
  append("-j DOCKER-USER");
}

test("returns no commands where Docker has no chain", () => {
  expect(commands()).toEqual([]);
  iptables("-P", "FORWARD", "DROP");
  expect(commands()).toEqual([]);
});

test.each([
  [[]],
  [["-m comment --comment rest -j DROP"]],
  [["-j REJECT --reject-with icmp-host-prohibited"]],
  [["-j ufw-after-logging-forward"]],
])("the call follows the operator's rules and precedes %j, and iptables can read it", (end) => {
  startDocker();
  iptables("-N", "ufw-after-logging-forward");
  for (const rule of [refusal, ...end]) append(rule);
  apply(commands());
  expect(forwardRules()).toEqual(["-j DOCKER-USER", refusal, call, ...end]);
  expect(commands()).toEqual([]);
});

test("the call moves behind an appended rule", () => {
  startDocker();
  apply(commands());
  append(refusal);
  apply(commands());
  expect(forwardRules()).toEqual(["-j DOCKER-USER", refusal, call]);
});

test.each(["iptables-nft -D HEDDLE-FORWARD 2", "iptables-nft-save | iptables-nft-restore"])(
  "after `%s`, the rules are as before, and can be removed completely",
  (line) => {
    startDocker();
    const without = iptables("-S");
    apply(commands());
    const complete = iptables("-S");
    expect(inside("sh", "-c", line).status).toBe(0);
    apply(commands());
    expect([iptables("-S"), commands()]).toEqual([complete, []]);
    apply(filterRemoval(listed()));
    expect(iptables("-S")).toBe(without);
  },
);

test.each([
  ["beside Docker", startDocker, ["-j DOCKER-USER"], [call]],
  ["without Docker", () => {}, [], []],
])(
  "%s, closed networks get a call that precedes a rule which accepts everything",
  (_, prepare, first, calls) => {
    prepare();
    for (const rule of [refusal, "-j ACCEPT"]) append(rule);
    apply(filterCommands(listed(), desired, true));
    const isClosed = "-m mark --mark 0x1800/0x1800";
    expect(forwardRules()).toEqual([
      ...first,
      refusal,
      `${isClosed} -j HEDDLE-FORWARD`,
      ...calls,
      "-j ACCEPT",
    ]);
    expect(iptables("-S", "HEDDLE-FORWARD", "1")).toContain(`${isClosed} -j DROP`);
    expect(inside("sh", "-c", "iptables-nft-save | iptables-nft-restore").status).toBe(0);
    expect(filterCommands(listed(), desired, true)).toEqual([]);
    apply(commands());
    expect(forwardRules()).toEqual([...first, refusal, ...calls, "-j ACCEPT"]);
  },
);

test("after the upgrade, only rules for a pool precede the call for closed networks, and it asks DOCKER-USER", () => {
  const raised = () => filterCommands(listed(), { ...desired, isRaised: true }, true);
  const isClosed = "-m mark --mark 0x1800/0x1800";
  const admitting = ["-d 10.72.64.0/18 -j ACCEPT", "-d 10.72.64.9/32 -i wg0 -j ACCEPT"];
  for (const rule of admitting) append(rule);
  startDocker();
  append("-i wg0 -j ACCEPT");
  apply(filterCommands(listed(), desired, true));
  apply(raised());
  const rest = ["-j DOCKER-USER", "-i wg0 -j ACCEPT", call];
  expect(forwardRules()).toEqual([...admitting, `${isClosed} -j HEDDLE-FORWARD`, ...rest]);
  expect(iptables("-S", "HEDDLE-FORWARD")).toMatch(/0x1800 -j DOCKER-USER\n.*0x1800 -j DROP\n/);
  expect(inside("sh", "-c", "iptables-nft-save | iptables-nft-restore").status).toBe(0);
  expect(raised()).toEqual([]);

  for (const general of ["-i wg1", "-d 10.0.0.0/8", "! -d 10.72.64.0/18", "-s 10.72.64.0/18"]) {
    iptables("-I", "FORWARD", ...general.split(" "), "-j", "ACCEPT");
    apply(raised());
    expect(forwardRules().slice(0, 2)).toEqual([`${isClosed} -j HEDDLE-FORWARD`, `${general} -j ACCEPT`]);
    iptables("-D", "FORWARD", "2");
  }
});
