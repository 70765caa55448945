/**
 * Compares an endpoint with its state after attachment, on both sides, without changing anything. Later plugins
 * of a chain may change the interface's MAC and MTU (tuning) and move its routes to another table (sbr). That
 * is not drift: see CHECK in SPEC.md of CNI 1.1.0.
 */
import { FabricError } from "../../base/errors/index.ts";
import { type Kernel, type Link, mainTable, type RouteQuery } from "../../kernel/index.ts";
import { isHostEnd } from "../entry/ownership.ts";
import { entryText, type TableEntry } from "../entry/table-entry.ts";
import { kernelEntries } from "../observed/kernel-entries.ts";
import { containerEntries, hostEntries } from "./entries.ts";
import type { EndpointSpec } from "./spec.ts";

/** @throws OVERLAY_ENDPOINT_DRIFT with `details.missing`, the missing entries in ip(8) syntax */
export async function checkEndpoint(kernel: Kernel, spec: EndpointSpec): Promise<void> {
  const missing = await missingOnHost(kernel, spec);
  // The runtime owns the container's side of a handed-over interface.
  if (!spec.handover) {
    const container = await kernel.inside(spec.netns);
    try {
      missing.push(...(await missingInContainer(container, spec)));
    } finally {
      container.close();
    }
  }
  if (missing.length === 0) return;
  throw new FabricError(
    "OVERLAY_ENDPOINT_DRIFT",
    `check ${spec.ifname} of container ${spec.containerId}: missing ${missing.join("; ")}; attach it again`,
    { details: { missing } },
  );
}

async function missingOnHost(kernel: Kernel, spec: EndpointSpec): Promise<string[]> {
  const { hostIfname: name, hostMac, mtu, segment } = spec;
  const link = await kernel.link(name);
  if (!link || !isHostEnd(link)) return [`host: link ${name}`];
  const bridge = segment && (await kernel.link(segment.bridge.name));
  if (segment && !bridge) return [`host: link ${segment.bridge.name}`];
  const on = bridge ?? link;
  const observed = new Set((await entriesOn(kernel, on, [on], { table: mainTable })).map(entryText));
  const wrong = [
    ...(link.up ? [] : [`link ${name} up`]),
    ...(link.mac === hostMac ? [] : [`link ${name} address ${hostMac}`]),
    ...(link.mtu === mtu ? [] : [`link ${name} mtu ${mtu}`]),
    ...(link.masterIndex === bridge?.index
      ? []
      : [`link ${name} ${bridge ? `master ${bridge.name}` : "nomaster"}`]),
    ...hostEntries(spec)
      .map(entryText)
      .filter((text) => !observed.has(text)),
  ];
  return wrong.map((text) => `host: ${text}`);
}

async function missingInContainer(container: Kernel, spec: EndpointSpec): Promise<string[]> {
  const link = await container.link(spec.ifname);
  if (!link) return [`container: link ${spec.ifname}`];
  const entries = await entriesOn(container, link, await container.links());
  const observed = new Set([...entries, ...movedRoutes(entries, spec)].map(entryText));
  // Linux forgets an interface's neighbours when its MAC changes, and resolves them again.
  const isRenewed = link.mac !== spec.mac;
  const wrong = [
    ...(link.up ? [] : [`link ${spec.ifname} up`]),
    ...containerEntries(spec)
      .filter(({ kind }) => !isRenewed || kind !== "neighbour")
      .map(entryText)
      .filter((text) => !observed.has(text)),
  ];
  return wrong.map((text) => `container: ${text}`);
}

/**
 * Routes that another plugin moved to its own table, as if they were still in the main one. The move may have
 * lost `onlink`.
 */
function movedRoutes(entries: readonly TableEntry[], { routing }: EndpointSpec): readonly TableEntry[] {
  const own = new Set([mainTable, ...(routing?.routes ?? []).map(({ table }) => table)]);
  return entries.flatMap((entry) =>
    entry.kind === "route" && !own.has(entry.route.table)
      ? [
          { ...entry, route: { ...entry.route, table: mainTable } },
          { ...entry, route: { ...entry.route, table: mainTable, onlink: true } },
        ]
      : [],
  );
}

async function entriesOn(
  kernel: Kernel,
  link: Link,
  links: readonly Link[],
  query: RouteQuery = {},
): Promise<readonly TableEntry[]> {
  const [addresses, neighbours, routes] = await Promise.all([
    kernel.addresses(link.index),
    kernel.neighbours(link.index),
    kernel.routes(query),
  ]);
  return [...kernelEntries({ links, addresses, neighbours, routes, fdb: [] })];
}
