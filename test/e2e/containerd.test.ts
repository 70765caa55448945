/**
 * containerd of Debian with its CRI plugin on a node, called as kubelet calls it: pods, hostPort, 50 at a
 * time, an agent that is down.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { greeting } from "../lab/busybox-root.ts";
import { waitFor } from "../lab/command.ts";
import { Containerd, containerdImage } from "../lab/containerd.ts";
import type { CriClient } from "../lab/cri-client.ts";
import type { Host } from "../lab/host.ts";
import { TestCluster } from "../lab/test-cluster.ts";

let cluster: TestCluster;
let h1: Host;
let outside: Host;
let containerd: Containerd;
let cri: CriClient;

beforeAll(async () => {
  cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 } });
  h1 = cluster.host("h1");
  outside = cluster.host("h2");
  containerd = await Containerd.start(h1);
  cri = containerd.cri;
});
afterAll(async () => {
  await containerd?.dispose();
  await cluster?.dispose();
});

const get = (host: Host, url: string) => host.tryRun(["curl", "-gsS", "--max-time", "5", url]).stdout;

async function remove(pod: string): Promise<void> {
  await cri.stopPod(pod);
  await cri.removePod(pod);
}

test("a pod has an address of each family, and its hostPort answers to other hosts", async () => {
  const pod = await cri.runPod("web", [{ containerPort: 80, hostPort: 8080 }]);
  await cri.startContainer(pod, "web", containerdImage, ["httpd", "-f", "-p", "80"]);
  const addresses = await cri.addressesOf(pod);
  expect(addresses).toEqual([expect.stringMatching(/^10\.90\./), expect.stringMatching(/^fd90:/)]);
  const urls = [h1.address, ...addresses.map((ip) => (ip.includes(":") ? `[${ip}]` : ip))];
  await waitFor(
    "the pod's program to answer",
    () => get(h1, `http://${addresses[0]}/`) === greeting || undefined,
  );
  expect(get(outside, `http://${urls[0]}:8080/`)).toBe(greeting);
  for (const url of urls.slice(1))
    await expect.poll(() => get(outside, `http://${url}/`), { message: url }).toBe(greeting);
  await remove(pod);
  expect(await cluster.leases(h1)).toEqual([]);
});

test("50 pods at a time have 50 addresses, and leave nothing", async () => {
  const pods = await Promise.all(Array.from({ length: 50 }, (_, i) => cri.runPod(`many-${i}`)));
  const addresses = await Promise.all(pods.map((pod) => cri.addressesOf(pod)));
  expect(new Set(addresses.map(([ipv4]) => ipv4)).size).toBe(50);
  await Promise.all(pods.map(remove));
  expect(await cluster.leases(h1)).toEqual([]);
});

test("a pod that ends while the agent is down is removed when it is back", async () => {
  expect((await cri.status()).find(({ type }) => type === "NetworkReady")?.ok).toBe(true);
  const pod = await cri.runPod("ends");
  await cluster.fabric.agent(h1).killHard();
  await expect(cri.runPod("waits")).rejects.toThrow(/it is not running; start it/);
  await expect(cri.stopPod(pod)).rejects.toThrow(/it is not running; start it/);
  await cluster.startAgent(h1);
  await remove(pod);
  await remove(await cri.runPod("comes-later"));
  expect(await cluster.leases(h1)).toEqual([]);
});
