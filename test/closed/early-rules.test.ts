/** A fix of the doctor that precedes the operator's list of blocked addresses moves behind that list. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { commandPoll } from "../lab/heddle.ts";
import { current, MixedFabric } from "../lab/mixed-fabric.ts";
import { PingStream } from "../lab/ping-stream.ts";
import { sh } from "./machines.ts";

const fabric = new MixedFabric(current);
const host = fabric.host("h1");
let traffic: PingStream;

beforeAll(async () => {
  await fabric.startServers();
  fabric.heddle("s1", "network", "create", "shop", "--pool", "10.50.0.0/16", "--backend", "vxlan");
  for (const name of fabric.agents) await fabric.start(name);
  const far = await fabric.attach("h2", "shop");
  const [near = ""] = (await fabric.attach("h1", "shop")).addresses;
  traffic = new PingStream("shop", far.container, near);
});
afterAll(async () => {
  await traffic?.stop();
  await fabric.dispose();
});

const doctor = (...options: readonly string[]) =>
  fabric.tryHeddle("h1", "doctor", "--data-dir", host.dataDir, ...options);

async function carryOut(cause: RegExp): Promise<void> {
  await expect.poll(() => fabric.component("h1", "host")?.summary, commandPoll).toMatch(cause);
  sh(host, fabric.component("h1", "host")?.problems?.[0]?.fix ?? "false");
  await expect.poll(() => JSON.parse(doctor("--json").stdout).obstacles, commandPoll).toEqual([]);
}

test("a fix that precedes a list of blocked addresses moves behind it", async () => {
  const stranger = fabric.lab.addHost("stranger", 1);
  const list = `-s ${stranger.address} -j DROP`;
  sh(host, `iptables -A INPUT -m state --state ESTABLISHED -j ACCEPT; iptables -A INPUT -i lo -j ACCEPT`);
  sh(host, "iptables -A INPUT -j REJECT");
  doctor("--fix");
  sh(host, `iptables -D INPUT -j REJECT; iptables -A INPUT ${list}; iptables -A INPUT -j REJECT`);
  const blockedDatagrams = () => {
    sh(host, "iptables -Z INPUT");
    sh(stranger, `dig +tries=1 +timeout=1 -p 4789 @${host.address} . || true`);
    return Number(/-c (\d+) \d+ -j DROP/.exec(sh(host, "iptables -v -S INPUT"))?.[1]);
  };
  expect(blockedDatagrams()).toBe(0);
  await traffic.flows();
  const { lost } = traffic;
  await carryOut(/admit addresses that your later rules block/);
  expect(blockedDatagrams()).toBe(1);
  await traffic.flows();
  expect(traffic.lost).toBe(lost);
});
