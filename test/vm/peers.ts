/** Runs in the virtual machine: a peer behind NAT and its gateway, both with the kernel's WireGuard. */
import assert from "node:assert/strict";
import { release } from "node:os";
import { tryRun } from "../lab/command.ts";
import { PeerFabric, reached, reaches, serve } from "../lab/peer-fabric.ts";
import { difference } from "../lab/test-cluster.ts";

const passed = (title: string) => process.stdout.write(`ok on Linux ${release()}: ${title}\n`);

const fabric = await PeerFabric.open();
const { gateway, other, cluster } = fabric;
const far = await fabric.attach(other);
const laptop = fabric.add("laptop", "demo");
await reaches(laptop.place, far.addresses);
await reaches(far.place, laptop.addresses);
assert.equal(tryRun(["pgrep", "-x", "wireguard-go"]).status, 1, "the kernel has no WireGuard");
assert.equal(fabric.list()[0]?.state, "connected");
assert.match(laptop.host.run(["dig", "+short", "@10.90.0.0", "laptop"]), /^10\.90\./);
passed("a peer and a container of another node reach each other in both families, and names resolve");

serve(gateway);
await reaches(far.place, [gateway.address]);
const [key = ""] = laptop.host.run(["wg", "show", laptop.link, "peers"]).split("\n");
laptop.host.run(["wg", "set", laptop.link, "peer", key, "allowed-ips", "0.0.0.0/0,::/0"]);
laptop.host.run(["ip", "route", "add", gateway.address, "dev", laptop.link]);
assert.deepEqual(await reached(laptop.place, [gateway.address]), []);
passed("a peer with wider AllowedIPs does not reach its gateway's host");

assert.equal(fabric.peer("add", "spare", "--network", "demo").status, 0);
assert.equal(fabric.peer("rm", "laptop").status, 0);
assert.deepEqual(await reached(laptop.place, far.addresses), []);
passed("a removed peer reaches nothing");

await gateway.runAsync(gateway.heddle("down", "--purge", "--yes", "--data-dir", gateway.dataDir));
assert.deepEqual(difference(cluster.before.get(gateway) ?? [], gateway.snapshot()), []);
assert.doesNotMatch(gateway.run(["ss", "-Hlun"]), /:51874/);
passed("a purge leaves the gateway as it was");
// The machine ends now, so nothing else needs a purge.
process.exit(0);
