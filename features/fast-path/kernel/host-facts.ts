/** Reads what the placement depends on, and notices the changes that Linux does not announce. */
import type { Ip } from "../../../base/addr/index.ts";
import type { Kernel, KernelEvent, Link, TrafficControl } from "../../../kernel/index.ts";
import { comesWithLink } from "../../../overlay/index.ts";
import { linkHooks, programsOn } from "./attachments.ts";
import { isRelaxed, optionalSysctl } from "./conntrack-settings.ts";
import type { FirewallWatch } from "./firewall-watch.ts";
import type { PlacementInput } from "./placement.ts";

export interface HostFacts extends PlacementInput {
  /** Returns false once a fact without a notification has changed. Takes a few system calls. */
  isCurrent(): Promise<boolean>;
}

/** The facts whose dumps grow with the containers. */
export type LinkTables = Pick<PlacementInput, "links" | "addresses" | "qdiscs">;

/**
 * Returns the tables after an event, and reads only the links that it names. The result lacks the changes that no placement
 * depends on: link-local addresses, gateways, and the qdisc `noqueue`. Returns undefined if the event needs dumps.
 * @throws KERNEL_REFUSED
 */
export async function tablesAfter(
  event: KernelEvent,
  known: LinkTables,
  kernel: Pick<Kernel, "link">,
): Promise<LinkTables | undefined> {
  if (event.kind === "overrun" || changesMoreThanLinks(event)) return undefined;
  const fresh = (await Promise.all(event.links.keys().map((index) => kernel.link(index)))).filter(
    (link) => link !== undefined,
  );
  // Linux does not announce the default qdisc of a link that comes up. These kinds have none.
  if (!fresh.every(({ detail }) => detail.kind === "veth" || detail.kind === "bridge")) return undefined;
  const others = known.links.filter(({ index }) => !event.links.has(index));
  const isLeft = ({ linkIndex }: { readonly linkIndex: number }) =>
    !event.links.has(linkIndex) || fresh.some(({ index }) => index === linkIndex);
  return {
    links: [...others, ...fresh].sort((a, b) => a.index - b.index),
    addresses: known.addresses.filter(isLeft),
    qdiscs: known.qdiscs.filter(isLeft),
  };
}

export function changesMoreThanLinks({
  unlisted,
  entries,
}: Extract<KernelEvent, { kind: "changed" }>): boolean {
  return (
    unlisted.values().some((topic) => topic !== "route" && topic !== "rule") ||
    entries.some((entry) => entry.kind === "address" && !comesWithLink(entry))
  );
}

/** Dumps the tables unless they are `known`. @throws KERNEL_REFUSED */
export async function readHostFacts(
  kernel: Kernel,
  control: TrafficControl,
  firewall: FirewallWatch,
  underlay: readonly Ip[],
  isOwn: (programId: number) => boolean,
  known?: LinkTables,
): Promise<HostFacts> {
  const tables = known ?? {
    links: await kernel.links(),
    addresses: await kernel.addresses(),
    qdiscs: control.qdiscs(),
  };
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
    ...tables,
    underlay,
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
