/** Runs in the virtual machine: Swarm's ingress mesh, which needs IPVS, in front of a task in a network of Heddle. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { release } from "node:os";
import { run } from "../lab/command.ts";
import { SwarmFabric, webServer } from "../lab/swarm-fabric.ts";

const passed = (title: string) => process.stdout.write(`ok on Linux ${release()}: ${title}\n`);

// The root of this machine is its initial file system, which `pivot_root` refuses.
process.env["DOCKER_RAMDISK"] = "1";
for (const name of ["ip_vs_rr", "br_netfilter", "vxlan"]) run(["/modprobe", name]);
// The mesh's namespace inherits this from the initial one, in which Docker runs on a real host.
writeFileSync("/proc/sys/net/ipv4/ip_forward", "1");
const lab = new SwarmFabric(2, ["--storage-driver=vfs"]);
const manager = lab.host(0);
const worker = lab.host(1);
const client = lab.lab.addHost("client", 3);
await lab.start();
lab.initSwarm();
lab.joinSwarm(worker);
lab.fabric.ask(manager, "network", "create", "shop", "--swarm");
const ports = ["--publish=8080:80", "--publish=published=8081,target=80,mode=host"];
lab.createService("web", "--network=shop", lab.on(worker), ...ports, ...webServer);
const task = await lab.task(worker, "web");
const isServed = (at: string) => client.tryRun(["curl", "-sm5", `http://${at}/`]).stdout.trim() === task;
for (const { address } of [worker, manager])
  await lab.until(`the mesh at ${address}`, () => isServed(`${address}:8080`));
passed("a port of the ingress mesh leads to the task from both nodes");

assert.ok(isServed(`${worker.address}:8081`));
assert.ok(!isServed(`${manager.address}:8081`));
passed("beside it, a port in host mode leads to the task from its own node only");

lab.run(manager, "shop", "single");
await lab.until("the name of the service", () => lab.get(manager, "single", "web") === task);
passed("the name of a service with such ports leads to its task in Heddle's network");
// The machine ends now, so nothing needs a purge.
process.exit(0);
