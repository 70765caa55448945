/** The sentences of `heddle upgrade finish` about the plain paths that end with it. */
import * as z from "zod";
import { someOf } from "../../base/text/index.ts";
import type { NodeReports, Reply } from "../../daemon/server/index.ts";
import type { EncryptionSetting, RegistryReads } from "../../registry/index.ts";

/** The share of a node's report that names the nodes to which its containers' packets are readable. */
const plainPaths = z.object({ nodes: z.array(z.string()) });

interface ClosingFacts {
  readonly setting: EncryptionSetting;
  /** By node. */
  readonly plain: ReadonlyMap<string, readonly string[]>;
  readonly tenantMachines: readonly string[];
}

const keepPlain = "`heddle encryption off` keeps them, but also decrypts every other path between nodes.";

export function closingFacts(
  setting: EncryptionSetting,
  registry: Pick<RegistryReads, "nodes">,
  reports: Pick<NodeReports, "share">,
): ClosingFacts {
  const nodes = registry.nodes();
  const plainOf = (node: string) => reports.share(node, "plain-paths", plainPaths)?.value.nodes ?? [];
  return {
    setting,
    plain: new Map(nodes.map(({ name }) => [name, plainOf(name)])),
    tenantMachines: nodes.flatMap(({ name, fabric }) => (fabric?.tenant === undefined ? [] : name)),
  };
}

/** The finish would cut off a node that has such a path and cannot encrypt it. */
export async function missingWireguard(
  { plain }: ClosingFacts,
  questions: { ask(nodes: readonly string[], json: string): Promise<ReadonlyMap<string, Reply>> },
) {
  const closing = [...plain].flatMap(([node, others]) => (others.length > 0 ? node : []));
  const replies = await questions.ask(closing, JSON.stringify({ kind: "has-wireguard" }));
  const lacking = [...replies].flatMap(([node, reply]) =>
    "json" in reply && reply.json === "false" ? node : [],
  );
  if (lacking.length === 0) return undefined;
  return {
    summary: `these nodes have paths between public addresses, and no WireGuard to encrypt them: ${someOf(lacking)}`,
    fix: "install WireGuard's kernel module there, or the package wireguard-go with the setting `wireguard-go: true`",
  };
}

export function closingSteps({ setting, plain, tenantMachines }: ClosingFacts): string[] {
  const pairs = [...plain].flatMap(([node, others]) =>
    others.map((other) => [node, other].toSorted().join("–")),
  );
  const paths = someOf([...new Set(pairs)].toSorted(), 20);
  return [
    ...(setting === "unset"
      ? [
          "Turn encryption on. The VXLAN port then accepts only the addresses of nodes; if a router translates them, run `heddle encryption off` first.",
        ]
      : []),
    ...(pairs.length > 0
      ? [
          `Close the unencrypted paths between public addresses: ${paths}. They move to WireGuard, and fail where its port is blocked, as do layer-2 networks. ${keepPlain}`,
        ]
      : []),
    ...(tenantMachines.length > 0
      ? [
          `Move all paths between nodes to WireGuard where it passes, because these machines of tenants could forge plain packets: ${someOf(tenantMachines)}. A network with the backend direct has no other path to them, so first open UDP port 51873 there. ${keepPlain}`,
        ]
      : []),
  ];
}
