/** A fabric whose nodes reach each other only through a tailnet with an MTU of 1280. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Examination } from "../../host/index.ts";
import { AdviceLab } from "../chaos/advice/advice-lab.ts";
import { waitFor } from "../lab/command.ts";
import type { Host } from "../lab/host.ts";
import { Lab } from "../lab/lab.ts";
import { componentOf } from "../lab/local-api.ts";
import { statusSays } from "../lab/site-traffic.ts";
import { joinTailnet, useExitNode } from "../lab/tailnet.ts";
import { addressesOf } from "../lab/test-cluster.ts";

let lab: AdviceLab;
beforeAll(async () => {
  const hosts = new Lab();
  lab = await AdviceLab.open({
    lab: hosts,
    agent: (host) => ["--advertise", joinTailnet(host, hosts.router)],
  });
});
afterAll(() => lab?.cluster.dispose());

const polling = { interval: 500, timeout: 60_000 };
const problems = async () => (await lab.status()).problems;

/** The lab's hosts share one /sys, which lacks their links. */
async function doctor(host: Host, ...options: string[]): Promise<Examination> {
  const line = `mount -t sysfs sysfs /sys; heddle doctor --json ${options.join(" ")}`;
  return JSON.parse((await lab.shell(host, `unshare --mount sh -ec '${line}'`)).stdout);
}

async function largestPacketsPass(): Promise<void> {
  const [from, to] = lab.members;
  for (const address of addressesOf(to.result)) {
    const bytes = address.includes(":") ? "1232" : "1252";
    await waitFor(address, () => from.container.run(["ping", "-c1", "-W1", "-Mdo", "-s", bytes, address]));
  }
}

test("packets of full size pass, and neither the MTU nor the tailnet's filter is a problem", async () => {
  await largestPacketsPass();
  await statusSays(lab.h2, "paths", "4 working paths");
  const { obstacles, notes } = await doctor(lab.h2);
  expect(obstacles).toEqual([]);
  expect(notes).toContainEqual(expect.stringContaining("tailscale0 has an MTU of 1280"));
  await expect.poll(problems, polling).toEqual([]);
});

test("one fix frees both families from an exit node, and no other loss is reported after it", async () => {
  const { h2 } = lab;
  useExitNode(h2);
  await statusSays(h2, "host", "sends packets for containers to table 52");
  expect(await lab.works()).toBe(false);
  await expect
    .poll(async () => (await problems()).map(({ fix }) => fix).join(), polling)
    .toMatch(/-4 .* -6 /);
  const { fixed, obstacles } = await doctor(h2, "--fix");
  expect([fixed.length, obstacles.filter(({ fixable }) => fixable)]).toEqual([1, []]);

  const summaries = new Set<string | undefined>();
  await waitFor("the end of the problem", () => {
    const row = componentOf(h2, "host");
    summaries.add(row?.summary);
    return row?.state === "ok";
  });
  expect([...summaries].join()).not.toContain("probes show");
  await largestPacketsPass();
  await expect.poll(() => lab.works()).toBe(true);
  await expect.poll(problems, polling).toEqual([]);
}, 120_000);
