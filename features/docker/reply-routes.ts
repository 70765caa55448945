/**
 * Lets a container with several networks answer nodes and proxies at each of its addresses. Docker gives it one default
 * route, and a node drops a source address that arrives on another veth. So each further interface gets a table and a rule,
 * as with CNI (overlay/endpoint/routing.ts). A driver cannot ask Docker for rules, so they are added after the start.
 *
 * Applying it twice changes nothing. The routes end with their interface, and a rule without them has no effect.
 */
import { cidrPrefix, familyOf, hostCidr, type Ip, parseCidr } from "../../base/addr/index.ts";
import { applyAll, type Kernel, type KernelOperation } from "../../kernel/index.ts";
import type { ContainerRoutes } from "../container-routes/container-routes.ts";
import type { ContainerFacts } from "./registrar/facts.ts";

const mainTable = 254;
const firstTable = 7200;
/** rtm_protocol "boot": routes inside the container belong to the container. */
const protocol = 3;

interface RouteOptions {
  readonly kernel: Kernel;
  readonly isInternal: (network: string) => boolean;
  readonly routes: (isNeeded: boolean) => Promise<ContainerRoutes> | undefined;
}

/** Also asks for the routes into the fabric, which a container needs beside another network's default route. */
export async function addRoutes(
  { kernel, isInternal, routes }: RouteOptions,
  { pid, attachments }: ContainerFacts,
): Promise<void> {
  const all = attachments.flatMap(({ addresses }) => addresses);
  await (await routes(true))?.follow(pid, all);
  const ips = attachments.flatMap(({ network, addresses }) => (isInternal(network) ? [] : addresses));
  await addReplyRoutes(kernel, pid, ips);
}

async function addReplyRoutes(kernel: Kernel, pid: number, ips: readonly Ip[]): Promise<void> {
  const container = await kernel.inside(`/proc/${pid}/ns/net`);
  try {
    for (const ip of ips) await applyAll(container, await replyOperations(container, ip));
  } finally {
    container.close();
  }
}

async function replyOperations(container: Kernel, ip: Ip): Promise<readonly KernelOperation[]> {
  const family = familyOf(ip);
  const link = (await container.addresses()).find((each) => each.ip === ip)?.linkIndex;
  const routes = await container.routes({ family });
  const rules = await container.rules(family);
  const own = routes.filter(({ table, linkIndex }) => table === mainTable && linkIndex === link);
  // The driver's routes to the pools name the interface's gateway.
  const via = own.find((route) => route.via !== undefined)?.via;
  if (link === undefined || via === undefined || own.some(({ to }) => cidrPrefix(to) === 0)) return [];
  const from = hostCidr(ip);
  const known = rules.find((rule) => rule.from === from && rule.priority >= firstTable);
  let table = known?.table ?? firstTable;
  while (!known && [...routes, ...rules].some((each) => each.table === table)) table++;
  const to = parseCidr(family === 4 ? "0.0.0.0/0" : "::/0");
  return [
    { op: "route.put", route: { type: "unicast", table, to, link, via, protocol } },
    ...(known ? [] : [{ op: "rule.put", rule: { family, priority: table, from, table, protocol } } as const]),
  ];
}
