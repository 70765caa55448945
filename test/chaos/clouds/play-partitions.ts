/** Rounds of faults on the fabric of three clouds. A round adds faults one by one, heals them all and checks every pair. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { allPairsTalk, CloudFabric, type Workload } from "../../lab/cloud-fabric.ts";
import { Random } from "../simulation/random.ts";

const agentOptions = ["--wireguard-go", "--wireguard-key-lifetime", "3m"];
const networks = ["plain", "secret"] as const;
const transientMax = 4;
const stepMs = 2000;

interface Fault {
  readonly title: string;
  readonly heal: () => void;
}

/** @throws when a check fails, after printing the logs of the agents */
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
  try {
    await fabric.start(agentOptions);
    for (const host of hosts)
      for (const network of networks) permanent.push(await fabric.attach(host, network));
    await allPairsTalk(permanent);
    const endMs = performance.now() + minutes * 60_000;
    while (performance.now() < endMs) {
      const faults: Fault[] = [];
      if (random.chance(0.5)) {
        const host = random.pick(hosts);
        note(`kill and restart the agent of ${host.name}`);
        await fabric.killAgent(host);
        await fabric.startAgent(host, agentOptions);
        figures.faults++;
      }
      for (let count = random.between(1, 3); count > 0; count--) {
        const fault = inflict(fabric, random);
        note(fault.title);
        faults.push(fault);
        for (let steps = random.between(2, 10); steps > 0; steps--)
          await Promise.all([replaceContainer(), sleep(stepMs)]);
      }
      for (const { heal } of faults) heal();
      const healedMs = performance.now();
      await allPairsTalk([...permanent, ...transient]);
      const seconds = Math.round((performance.now() - healedMs) / 1000);
      note(`all pairs are connected ${seconds} s after healing`);
      figures.faults += faults.length;
      figures.healingSeconds.push(seconds);
    }
    return figures;
  } catch (error) {
    process.stderr.write(fabric.logs());
    throw error;
  } finally {
    await fabric.dispose();
  }
}

function inflict({ clouds, a, b, c }: CloudFabric, random: Random): Fault {
  const cloud = random.pick([a, b, c]);
  if (random.chance(1 / 3)) {
    const host = random.pick(cloud.hosts);
    cloud.cable(host, false);
    return { title: `unplug ${host.name}`, heal: () => cloud.cable(host, true) };
  }
  const other = random.chance(0.5) ? random.pick([a, b, c].filter((each) => each !== cloud)) : undefined;
  clouds.cut(cloud, other);
  return { title: `cut ${cloud.name} from ${other?.name ?? "all others"}`, heal: () => clouds.heal() };
}

function note(text: string): void {
  process.stderr.write(`${new Date().toISOString()} ${text}\n`);
}
