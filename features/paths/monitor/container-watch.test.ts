/** The cause that the watch names for lost probes, on a host in memory with the rule of a VPN. */
import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../../base/addr/index.ts";
import type { Sighting } from "../../../kernel/index.ts";
import { ContainerWatch, type ContainerWatchOptions } from "./container-watch.ts";
import { monitorLimits } from "./limits.ts";

const { containerMissesMax } = monitorLimits;
const container = parseIp("fd00::5");
const state = {
  self: {},
  networks: [{ name: "shop", pools: [parseCidr("fd00::/64")] }],
  endpoints: [{ hostIfname: "hd1", addresses: [container] }],
} as unknown as Parameters<ContainerWatch["tick"]>[0];

class Rig {
  hasRule = true;
  isDropping = false;
  afterProbe = () => {};
  readonly #seen: Sighting[] = [];
  readonly #watch = new ContainerWatch({
    node: "n0",
    socket: { send() {} },
    kernel: {
      openProbeLink: async () => ({ enter: () => this.#enter(), sightings: () => this.#seen.splice(0) }),
      apply: async () => [],
      link: async () => ({ up: true }),
      addresses: async () => [],
      rules: async () => (this.hasRule ? [{ priority: 5270, table: 52 }] : []),
      routes: async () => [{ to: parseCidr("::/0"), type: "unicast" }],
    },
  } as unknown as ContainerWatchOptions);

  /** Returns the finding of each interval. */
  async run(intervals: number): Promise<string[]> {
    const findings: string[] = [];
    while (findings.length < intervals) {
      const { lost, divertedBy } = await this.#watch.tick(state, [], true);
      findings.push(divertedBy ? "rule" : lost.length > 0 ? "unknown" : "none");
    }
    return findings;
  }

  #enter(): boolean {
    const prefix = this.hasRule ? "left" : "delivered";
    if (!this.isDropping) this.#seen.push({ source: container, destination: container, prefix });
    this.afterProbe();
    return true;
  }
}

async function diverted(): Promise<Rig> {
  const rig = new Rig();
  expect((await rig.run(containerMissesMax + 1)).at(-1)).toBe("rule");
  return rig;
}

test("a rule that goes between two intervals leaves no loss of an unknown cause", async () => {
  const rig = await diverted();
  rig.hasRule = false;
  expect(await rig.run(3)).toEqual(["rule", "none", "none"]);
});

test("nor does a rule that goes between a probe and the reading of the rules", async () => {
  const rig = await diverted();
  rig.afterProbe = () => {
    rig.hasRule = false;
  };
  expect(await rig.run(3)).toEqual(["rule", "rule", "none"]);
});

test("a loss that outlasts the rule is no longer blamed on it", async () => {
  const rig = await diverted();
  rig.hasRule = false;
  rig.isDropping = true;
  expect((await rig.run(containerMissesMax + 2)).slice(-3)).toEqual(["rule", "unknown", "unknown"]);
});
