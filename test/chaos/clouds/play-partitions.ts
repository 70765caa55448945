/**
 * Rounds of faults on the fabric of three clouds. The first rounds meet every kind, and last until the status was judged.
 * Each later round adds random faults one by one, heals them all and checks every pair.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { allPairsTalk, CloudFabric, type Workload } from "../../lab/cloud-fabric.ts";
import type { Effect } from "../lab/faults/inflict.ts";
import { Random } from "../simulation/random.ts";
import type { Outage, StatusWatch } from "../status/watch.ts";
import { agentOptions, cut, killed, narrowed, unplugged, watchClouds } from "./cloud-faults.ts";

const networks = ["plain", "secret"] as const;
const transientMax = 4;
const stepMs = 2000;

/** @throws when an address is used twice or a pair stays apart, after printing the logs of the agents */
export async function playPartitions({ seed, minutes }: { readonly seed: number; readonly minutes: number }) {
  const random = new Random(seed);
  const fabric = new CloudFabric();
  const hosts = Object.values(fabric.hosts);
  const figures = { faults: 0, containers: 0, healingSeconds: [] as number[] };
  const permanent: Workload[] = [];
  const transient: Workload[] = [];
  const replaceContainer = async () => {
    for (const old of transient.splice(transientMax - 1)) await fabric.detach(old);
    transient.unshift(await fabric.attach(random.pick(hosts), random.pick(networks)));
    figures.containers++;
    const addresses = [...permanent, ...transient].flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6]);
    assert.equal(
      new Set(addresses).size,
      addresses.length,
      `an address is used twice: ${addresses.join(" ")}`,
    );
  };
  let watch: StatusWatch | undefined;
  try {
    await fabric.start(agentOptions);
    for (const host of hosts)
      for (const network of networks) permanent.push(await fabric.attach(host, network));
    await allPairsTalk(permanent);
    const endMs = performance.now() + minutes * 60_000;
    const {
      a,
      b,
      c,
      hosts: { a2, c2 },
    } = fabric;
    watch = watchClouds(fabric, permanent, note);
    await watch.settingUp([["path"], ["mtu"]], async () => undefined);
    await watch.during([narrowed(fabric, b)]);
    await watch.during([killed(fabric, a2), unplugged(fabric, c, c2)]);
    await watch.during([cut(fabric, b, c)]);
    await watch.during([cut(fabric, b, a), cut(fabric, c)]);
    while (performance.now() < endMs) {
      const faults: Effect[] = [];
      if (random.chance(0.5)) {
        const kill = killed(fabric, random.pick(hosts));
        note(`${kill.title}, and restart it`);
        const effect = watch.recorded(kill, kill);
        await effect.begin(0);
        await effect.end();
        figures.faults++;
      }
      for (let count = random.between(1, 3); count > 0; count--) {
        const fault = draw(fabric, random);
        note(fault.title);
        const effect = watch.recorded(fault, fault);
        await effect.begin(0);
        faults.push(effect);
        for (let steps = random.between(2, 10); steps > 0; steps--)
          await Promise.all([replaceContainer(), sleep(stepMs)]);
      }
      await Promise.all(faults.map(async ({ end }) => end()));
      const healedMs = performance.now();
      await allPairsTalk([...permanent, ...transient]);
      const seconds = Math.round((performance.now() - healedMs) / 1000);
      note(`all pairs are connected ${seconds} s after healing`);
      figures.faults += faults.length;
      figures.healingSeconds.push(seconds);
    }
    return { ...figures, ...(await watch.finish()) };
  } catch (error) {
    process.stderr.write(fabric.logs());
    throw error;
  } finally {
    await watch?.stop();
    await fabric.dispose();
  }
}

function draw(fabric: CloudFabric, random: Random): Outage {
  const { a, b, c } = fabric;
  const cloud = random.pick([a, b, c]);
  if (random.chance(1 / 3)) return unplugged(fabric, cloud, random.pick(cloud.hosts));
  const others = [a, b, c].filter((each) => each !== cloud);
  return cut(fabric, cloud, random.chance(0.5) ? random.pick(others) : undefined);
}

function note(text: string): void {
  process.stderr.write(`${new Date().toISOString()} ${text}\n`);
}
