/** `npm run test:vm`: tests on a kernel of Debian, for features that the machine's own kernel may lack or differ in. */
import { parseArgs } from "node:util";
import { messageOf } from "../../base/errors/index.ts";
import { bundle } from "../../cli/bundle/build.ts";
import { installFor } from "../../packaging/setup/packages.ts";
import { projectRoot } from "../rules/source-files.ts";
import { debianKernel, defaultKernels } from "./debian-kernel.ts";
import { runInMachine } from "./machine.ts";

const tests = ["wireguard", "fast-path", "compare", "peers", "routes"];
const programs = [...tests, "swarm", "wireguard-speed"];
const usage = `usage: npm run test:vm -- [--kernel METAPACKAGE] [PROGRAM…]

Boots a kernel of Debian under QEMU and runs programs in it, by default the first five. Needs root.

  wireguard        the kernel's WireGuard device, and a mesh of two members
  fast-path        two nodes with --fast-path; before Linux 6.6, its fallback
  compare          random hosts with VLANs and bonds, with and without the fast path
  peers            a peer behind NAT and its gateway
  routes           an NFS mount through a gateway, and a route over the kernel's WireGuard
  swarm            Swarm's ingress mesh in front of a task in a network of Heddle
  wireguard-speed  instructions of the kernel's WireGuard through Heddle, beside the same tunnel by hand

  --kernel METAPACKAGE  default: ${defaultKernels.join(", or else ")}

Example: npm run test:vm -- --kernel linux-image-amd64 fast-path`;

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    options: { kernel: { type: "string" }, help: { type: "boolean" } },
    allowPositionals: true,
  });
  if (values.help || positionals.some((name) => !programs.includes(name))) {
    process.stdout.write(`${usage}\n`);
    return values.help ? 0 : 2;
  }
  installFor("vm");
  const kernel = debianKernel(values.kernel ? [values.kernel] : defaultKernels);
  await bundle(projectRoot);
  return (await runInMachine(kernel, positionals.length > 0 ? positionals : tests)) ? 0 : 1;
}

try {
  process.exitCode = await main();
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
}
