/** Reads what the placement depends on, and notices the changes that Linux does not announce. */
import type { Ip } from "../../../base/addr/index.ts";
import type { Kernel, Link, TrafficControl } from "../../../kernel/index.ts";
import { linkHooks, programsOn } from "./attachments.ts";
import { isRelaxed, optionalSysctl } from "./conntrack-settings.ts";
import type { FirewallWatch } from "./firewall-watch.ts";
import type { PlacementInput } from "./placement.ts";

export interface HostFacts extends PlacementInput {
  /** Returns false once a fact without a notification has changed. Takes a few system calls. */
  isCurrent(): Promise<boolean>;
}

/** @throws KERNEL_REFUSED */
export async function readHostFacts(
  kernel: Kernel,
  control: TrafficControl,
  firewall: FirewallWatch,
  underlay: readonly Ip[],
  isOwn: (programId: number) => boolean,
): Promise<HostFacts> {
  const links = await kernel.links();
  const addresses = await kernel.addresses();
  const callsNetfilter = await doBridgesCallNetfilter(kernel);
  const stackPrograms = control.stackPrograms();
  /** Only the facts that the placement has asked for are read again. */
  const checks: (() => boolean | Promise<boolean>)[] = [
    () => isRelaxed(kernel),
    () => control.stackPrograms().join() === stackPrograms.join(),
  ];
  const hasOtherPrograms = ({ index }: Link) =>
    control.wiring(index)?.hasXdp ||
    linkHooks.some((hook) => {
      const ids = programsOn(control, index, hook);
      // A single one may be that of an earlier agent.
      return ids.length > 1 || (!ids.every(isOwn) && control.attached(index, hook) === undefined);
    });
  return {
    links,
    addresses,
    underlay,
    qdiscs: control.qdiscs(),
    unknownRules: [
      ...firewall.unknownRules,
      ...stackPrograms.map((name) => ({
        what: `the BPF program ${name} for netfilter or a route`,
        reach: { kind: "host" } as const,
      })),
    ],
    classifiersOf: control.classifiers,
    areBridgesFiltered() {
      checks.push(async () => (await doBridgesCallNetfilter(kernel)) === callsNetfilter);
      return callsNetfilter || firewall.filtersBridges;
    },
    wiringOf: ({ index }) => control.wiring(index),
    hasOtherPrograms(link) {
      const has = hasOtherPrograms(link);
      checks.push(() => hasOtherPrograms(link) === has);
      return has;
    },
    async isCurrent() {
      for (const check of checks) if (!(await check())) return false;
      return true;
    },
  };
}

async function doBridgesCallNetfilter(kernel: Kernel): Promise<boolean> {
  for (const name of ["bridge-nf-call-iptables", "bridge-nf-call-ip6tables"])
    if (((await optionalSysctl(kernel, ["bridge", name])) ?? "0") !== "0") return true;
  return false;
}
