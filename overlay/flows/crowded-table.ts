/**
 * The table `inet heddle_conntrack`, which refuses the kinds of new connections that fill the conntrack table. It exists
 * only during a refusal. Linux keeps an entry only for a packet that has passed all filters, so a refused packet leaves none.
 *
 * - A kind is the connections from some ranges, or those to them from clients that are neither in a pool nor a node.
 * - Tracked flows pass, also one-way UDP flows, whose state stays `new`. So do the node's own connections and its probes.
 * - The node's name server stays reachable. Queries over TCP have a rate, because each leaves an entry for two minutes.
 * - The rules apply only while the elements of one set last, as in nft/fence.ts. A refusal therefore ends without an agent.
 *
 * The fast path needs no knowledge of it, because it never caches the first packet of a flow.
 */
import { type Cidr, cidrFamily, hostCidr, type Ip, outermostCidrs } from "../../base/addr/index.ts";
import { detach } from "../../base/defects/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import { gateway4, nftFamily } from "../entry/ownership.ts";
import { leaseElements } from "../nft/fence.ts";
import { refusalChainsText, refuseText, startRecording } from "../nft/refusals.ts";
import { containerProbeMarks } from "../path/probe-marks.ts";
import { baseChain, crowdedTableName, families, removeTable, type Script } from "../policy/script.ts";

const table = `${nftFamily} ${crowdedTableName}`;
const timedSet = "renewed";
/** After the chains of `inet heddle`, so that a connection which those refuse keeps that cause. */
const priorities = { forward: -140, input: 10 } as const;
/** IPS_CONFIRMED */
const isInTable = "0x8";
const tcpQueriesPerSecond = 20;

export interface CrowdedKind {
  /** `from`: the connections that the ranges open. `to`: those that outside clients open to the ranges. */
  readonly direction: "from" | "to";
  readonly ranges: readonly Cidr[];
}

/** The sources that are no outside clients. */
export interface FabricAddresses {
  readonly pools: readonly Cidr[];
  readonly nodes: readonly Ip[];
}

type TableKernel = Pick<Kernel, "nftApply" | "nftRenewElements" | "countForeignNftChanges">;

export class CrowdedTable {
  readonly #kernel: TableKernel;
  #mayExist: boolean;
  /** The script in the kernel, and the number of foreign changes at that time. */
  #written: string | undefined;

  constructor(kernel: TableKernel, mayExist: boolean) {
    this.#kernel = kernel;
    this.#mayExist = mayExist;
  }

  /**
   * Refuses exactly these kinds for the next `forMs`. It starts a process only after a change, also one by another program.
   * @throws KERNEL_REFUSED
   */
  async refuse(refused: readonly CrowdedKind[], fabric: FabricAddresses, forMs: number): Promise<void> {
    const kernel = this.#kernel;
    const written = this.#written;
    this.#written = undefined;
    if (refused.length === 0) {
      if (this.#mayExist) await kernel.nftApply(`${removeTable(table).join("\n")}\n`);
      this.#mayExist = false;
      return;
    }
    const script = `${crowdedScript(refused, fabric).join("\n")}\n`;
    const wanted = `${kernel.countForeignNftChanges?.()} ${script}`;
    this.#mayExist = true;
    if (wanted !== written) await kernel.nftApply(script);
    const set = { family: nftFamily, table: crowdedTableName, set: timedSet };
    await kernel.nftRenewElements?.(set, leaseElements(forMs));
    this.#written = wanted;
    // The row `flow log` reports a kernel that cannot record.
    if (wanted !== written) detach("record refused connections", startRecording(kernel, table));
  }
}

/** Creates the table unless it exists, and replaces its rules. The set keeps its elements. */
function crowdedScript(refused: readonly CrowdedKind[], { pools, nodes }: FabricAddresses): Script {
  const refusal = refuseText("conntrack");
  const listed = (cidrs: readonly Cidr[], family: number) =>
    outermostCidrs(cidrs.filter((cidr) => cidrFamily(cidr) === family)).join();
  const rangesOf = (wanted: CrowdedKind["direction"]) =>
    refused.flatMap(({ direction, ranges }) => (direction === wanted ? ranges : []));
  const inside = [...pools, ...nodes.map((ip) => hostCidr(ip))];
  const rules = families.flatMap(({ family, ip }) => {
    const from = listed(rangesOf("from"), family);
    const to = listed(rangesOf("to"), family);
    return [
      ...(from ? [`${ip} saddr { ${from} } ${refusal}`] : []),
      ...(to ? [`${ip} daddr { ${to} } ${ip} saddr != { ${listed(inside, family)} } ${refusal}`] : []),
    ];
  });
  // `inet heddle` drops these probes later. It tags only the forwarded ones.
  const forwardedProbes = `meta priority ${containerProbeMarks.tag} accept`;
  const probesToNode = `iifname "${containerProbeMarks.link}" accept`;
  const toNameServer = [
    `ip daddr ${gateway4} udp dport 53 accept`,
    `ip daddr ${gateway4} tcp dport { 53, 853 } limit rate ${tcpQueriesPerSecond}/second burst ${5 * tcpQueriesPerSecond} packets accept`,
  ];
  const opens = `ct state new ct status & ${isInTable} == 0 meta protocol @${timedSet}`;
  const fromRefused = families.flatMap(({ family, ip }) => {
    const own = listed(rangesOf("from"), family);
    return own ? `${opens} iif != lo ${ip} saddr { ${own} } goto to_node` : [];
  });
  const chains = { crowded: [forwardedProbes, ...rules], to_node: [probesToNode, ...toNameServer, refusal] };
  return [
    `add table ${table}`,
    `flush table ${table}`,
    `add set ${table} ${timedSet} { type ether_type; flags timeout; }`,
    ...refusalChainsText(table),
    ...Object.entries(chains).flatMap(([chain, own]) => [
      `add chain ${table} ${chain}`,
      ...own.map((rule) => `add rule ${table} ${chain} ${rule}`),
    ]),
    ...baseChain(table, { name: "forward", hook: "forward", priority: priorities.forward }, [
      `${opens} goto crowded`,
    ]),
    ...baseChain(table, { name: "input", hook: "input", priority: priorities.input }, fromRefused),
  ];
}
