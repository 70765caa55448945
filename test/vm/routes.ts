/** Runs in the virtual machine: a host mounts a real NFS export through a route, and a container uses the kernel's WireGuard. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { release } from "node:os";
import { allApplied } from "../lab/barrier.ts";
import { run, waitFor } from "../lab/command.ts";
import { attachTo } from "../lab/routed-site.ts";
import { TestCluster } from "../lab/test-cluster.ts";

const passed = (title: string) => process.stdout.write(`ok on Linux ${release()}: ${title}\n`);
const exported = "/tmp/exported";
const mounted = "/tmp/mounted";

const cluster = await TestCluster.open({ hosts: { s1: 1, far: 2 }, agent: () => ["--no-docker"] });
const gateway = cluster.host("s1");
const far = cluster.host("far");
const nas = cluster.lab.addHost("nas", 5);
cluster.lab.addUplink(gateway, "eth1", 5);
gateway.run(["ip", "address", "add", "10.0.5.1/24", "dev", "eth1"]);
nas.run(["ip", "address", "add", "10.0.5.100/24", "dev", "eth0"]);

for (const folder of [exported, mounted, "/var/lib/nfs/v4recovery"]) mkdirSync(folder, { recursive: true });
for (const file of ["etab", "rmtab"]) writeFileSync(`/var/lib/nfs/${file}`, "");
for (const module of ["nfsd", "nfsv4"]) run(["/modprobe", module]);
run(["mount", "-t", "tmpfs", "tmpfs", exported]);
// `secure`, the default, admits only ports below 1024.
nas.run([
  "sh",
  "-ec",
  `mount -t nfsd nfsd /proc/fs/nfsd; exportfs -i -o rw,fsid=0,no_root_squash 10.0.5.1:${exported}`,
]);
nas.start(["rpc.mountd", "--foreground", "--no-nfs-version", "3"]);
nas.run(["rpc.nfsd", "--no-nfs-version", "3", "--grace-time", "10", "--lease-time", "10", "2"]);
const mount = ["mount", "-t", "nfs4", "-o", "retry=0,soft", "10.0.5.100:/", mounted];

async function change(line: string): Promise<void> {
  gateway.run(gateway.heddle(...line.split(" ")));
  await allApplied(gateway);
}

async function copiesThroughMount(name: string): Promise<void> {
  await waitFor("the mount", () => far.run(mount) === "", 120_000);
  const content = Buffer.alloc(2 ** 20, name);
  writeFileSync(`${mounted}/${name}`, content);
  run(["umount", mounted]);
  assert.deepEqual(readFileSync(`${exported}/${name}`), content);
}

await change("route add 10.0.5.0/24 --via s1 --network demo --nodes");
await copiesThroughMount("vxlan");
passed("a host mounts an NFS export that admits only the gateway, and writes to it");

const { container } = await cluster.attach(far);
assert.match(container.tryRun(mount).stderr, /not permitted|access denied/);
passed("root in a container does not pass for root at the NFS server");

await change("network create secret --pool 10.93.0.0/16 --encrypt");
await change("route update 10.0.5.0/24 --network secret --yes");
const secret = await attachTo(cluster, far, "secret");
await waitFor(
  "a ping",
  () => secret.container.tryRun(["ping", "-c1", "-W1", "10.0.5.100"]).status === 0,
  120_000,
);
assert.match(far.run(["wg", "show", "all", "allowed-ips"]), /10\.0\.5\.0\/24/);
passed("an encrypted network reaches the range through the kernel's WireGuard");
// The machine ends now, so nothing needs a purge.
process.exit(0);
