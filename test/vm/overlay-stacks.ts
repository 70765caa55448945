/** Runs in the virtual machine or in a sandbox, without Heddle: prints what the clients of test/long/stacks see on overlays. */
import { writeFileSync } from "node:fs";
import { run } from "../lab/command.ts";
import { SwarmFabric } from "../lab/swarm-fabric.ts";
import { Deployer, stackFile } from "../long/stacks/deployer.ts";
import { type Observation, observe, type StackName } from "../long/stacks/scenario.ts";

export interface Order {
  readonly names: readonly StackName[];
  /** The path of that program. */
  readonly traefik: string;
  readonly inMachine: boolean;
}

const { names, traefik, inMachine } = JSON.parse(process.argv[2] ?? "") as Order;
const print = (line: string) => process.stdout.write(`${line}\n`);
const onStep = (title: string, { sent, lost }: Observation) => print(`  ${title}: lost ${lost} of ${sent}`);

if (inMachine) {
  // The root of this machine is its initial file system, which `pivot_root` refuses.
  process.env["DOCKER_RAMDISK"] = "1";
  // QEMU translates a program again for each address at which it is loaded.
  writeFileSync("/proc/sys/kernel/randomize_va_space", "0");
  for (const name of ["ip_vs_rr", "br_netfilter", "vxlan"]) run(["/modprobe", name]);
  // The namespaces of the balancers inherit this from the initial one, in which Docker runs on a real host.
  writeFileSync("/proc/sys/net/ipv4/ip_forward", "1");
}
// Half of each short run of Docker's programs would be garbage collection.
process.env["GOGC"] = "400";
const lab = new SwarmFabric(2, ["--storage-driver=vfs", "--dns=10.77.1.1", "--dns-search=."]);
const deployer = new Deployer(lab, traefik);
const outside = lab.lab.addHost("client", 3);
for (const host of lab.hosts) {
  const engine = lab.engine(host);
  await engine.start();
  engine.loadImage();
  engine.tagTaskImage();
}
deployer.tagImages();
lab.initSwarm();
lab.joinSwarm(lab.host(1));
lab.docker(lab.manager, "network", "create", "--driver=overlay", "public");

for (const name of names) {
  print(`deploying ${name}`);
  try {
    if (name === "routed") deployer.deploy(stackFile("traefik"), "edge");
    const seen = await observe({ deployer, outside, onStep }, name, stackFile(name));
    print(`observed ${name} ${JSON.stringify(seen)}`);
  } catch (error) {
    print(`cannot observe ${name}: ${String(error)}`);
  }
  await deployer.clear();
}
if (!inMachine) await lab.dispose();
process.exit(0);
