/** The sentences of `heddle upgrade finish` about the plain paths that end with it. Pure. */
import * as z from "zod";
import { someOf } from "../../base/text/index.ts";
import type { EncryptionSetting } from "../../registry/index.ts";

/** The share of a node's report that names the nodes to which its containers' packets are readable. */
export const plainPathsShare = {
  name: "plain-paths",
  shape: z.object({ nodes: z.array(z.string()) }),
} as const;

export interface ClosingFacts {
  readonly setting: EncryptionSetting;
  /** By node. */
  readonly plain: ReadonlyMap<string, readonly string[]>;
  readonly tenantMachines?: readonly string[];
}

const keepPlain = "`heddle encryption off` keeps them unencrypted on purpose.";

export function closingSteps({ setting, plain, tenantMachines = [] }: ClosingFacts): string[] {
  if (setting === "off") return [];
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
          `Close the unencrypted paths between public addresses: ${paths}. They move to WireGuard, and fail where it is blocked or missing, as do layer-2 networks; ${keepPlain}`,
        ]
      : []),
    ...(tenantMachines.length > 0
      ? [
          `Move all paths between nodes to WireGuard where it passes, because these machines of tenants could forge plain packets: ${someOf(tenantMachines)}. ${keepPlain}`,
        ]
      : []),
  ];
}
