/** Runs in the virtual machine: the comparison with and without the fast path, on hosts with VLANs, bonds and more qdiscs. */
import { compareSeeds, type Plan } from "../compare/seeds.ts";
import { run } from "../lab/command.ts";
import { kernelHasTcx } from "../lab/fast-path.ts";

/** On the first host, the cache must not lose VLAN tags. The others have VLANs and bonds that the cache must serve. */
const fixed: Plan = { seeds: [67, 2, 10], flags: ["--vm"] };
const [argument] = process.argv.slice(2);

if (kernelHasTcx) {
  // Its settings exist only when it is loaded.
  run(["/modprobe", "br_netfilter"]);
  process.exitCode = (await compareSeeds(argument ? (JSON.parse(argument) as Plan) : fixed)) ? 0 : 1;
} else process.stdout.write("this kernel has no fast path to compare\n");
