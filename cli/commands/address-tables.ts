/** The tables that `ipam`, `network show` and `node show` share. */
import type { AddressHolder, ContainerList, CountedPool } from "../../api/index.ts";
import { printable } from "../../base/files/index.ts";
import { count, formatAge, formatNumber } from "../../base/text/index.ts";
import { shortId } from "../../plugins/index.ts";
import { table } from "../table.ts";

/** Maximum number of names in one cell or note. */
const namesShownMax = 8;

/** Joins the parts that exist with empty lines. */
export function sections(...parts: readonly (string | undefined)[]): string {
  return parts.filter(Boolean).join("\n\n");
}

/** Returns one line per field that has a value. */
export function fields(
  all: readonly (readonly [name: string, value: string | number | undefined])[],
): string {
  const shown = all.filter(([, value]) => value !== undefined && value !== "");
  const width = Math.max(...shown.map(([name]) => name.length));
  return shown
    .map(([name, value]) => `${`${name}:`.padEnd(width + 2)}${printable(String(value))}`)
    .join("\n");
}

export function someOf(names: readonly string[], separator = ", "): string {
  const more = names.length - namesShownMax;
  return names.slice(0, namesShownMax).join(separator) + (more > 0 ? ` and ${formatNumber(more)} more` : "");
}

export function poolTable(pools: readonly CountedPool[]): string {
  const number = (text: string) => formatNumber(BigInt(text));
  const rows = pools.map(
    ({ network, pool, size, used, free, blocks, blockPrefix, blocksClaimed, byNode }) => [
      network,
      pool,
      number(size),
      `${number(used)} (${(100n * BigInt(used)) / (BigInt(size) || 1n)}%)`,
      number(free),
      `${number(blocks)} × /${blockPrefix}`,
      formatNumber(blocksClaimed),
      someOf(
        byNode.map((holder) => `${holder.node}:${holder.blocks.length}`),
        " ",
      ),
    ],
  );
  const unobserved = [...new Set(pools.flatMap((pool) => pool.unobserved))];
  const notes = pools.flatMap(({ network, pool, quarantined }) =>
    quarantined === "0"
      ? []
      : [`${network} ${pool}: ${count(BigInt(quarantined), "address is", "addresses are")} in quarantine`],
  );
  if (unobserved.length > 0)
    notes.push(`not observed: USED may lack the addresses of ${someOf(unobserved)} (no report)`);
  return [
    table(["NETWORK", "POOL", "ADDRESSES", "USED", "FREE", "BLOCKS", "CLAIMED", "NODES"], rows),
    ...notes,
  ].join("\n");
}

/** `column` is the one that differs between the rows. */
export function containerTable(
  { containers, unobserved }: ContainerList,
  column: "node" | "network",
): string {
  const rows = containers.map((each) => [
    each.container?.name ?? "(name not known)",
    each.container && shortId(each.container.id),
    each[column],
    each.addresses.join(" "),
    someOf(each.services),
    formatAge(Date.now() - each.sinceMs),
  ]);
  const notes = [...Map.groupBy(unobserved, ({ reason }) => reason)].map(([reason, nodes]) =>
    printable(`not observed: containers of ${someOf(nodes.map(({ node }) => node))}: ${reason}`),
  );
  const heading = ["CONTAINER", "ID", column.toUpperCase(), "ADDRESSES", "SERVICES", "AGE"];
  return [...(rows.length > 0 ? [table(heading, rows)] : []), ...notes].join("\n") || "no containers";
}

export function instanceTable(instances: AddressHolder["services"]): string {
  return table(
    ["SERVICE", "ID", "NODE", "ADDRESS", "PORT", "STATUS"],
    instances.map(({ name, id, node, address, port, status }) => [
      name,
      id,
      node,
      address,
      port || undefined,
      status,
    ]),
  );
}
