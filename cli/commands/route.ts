/** `heddle route add | update | ls | show | rm`. */
import { setTimeout as sleep } from "node:timers/promises";
import { FabricError } from "../../base/errors/index.ts";
import { shellWord, someOf } from "../../base/text/index.ts";
import type { ShownRoute } from "../../features/index.ts";
import { type ConfirmFlags, confirmLists } from "../confirm.ts";
import { connect } from "../connection.ts";
import type { RemoteOptions } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

interface RouteOptions extends RemoteOptions {
  readonly via?: readonly string[];
  readonly network?: readonly string[];
  /** False with `--no-networks`. */
  readonly networks?: boolean;
  readonly nodes?: boolean;
}

const routes = "/v1/heddle/routes";
const pathOf = (range: string) => `${routes}/${encodeURIComponent(range)}`;
/** A change waits this long for the reports of its gateways, which have their addresses. */
const reportPolls = { max: 40, pauseMs: 250 };

export async function add(range: string, options: RouteOptions): Promise<void> {
  if (!options.via) throw usage("add", range, "name its gateways with --via");
  const added = await connect(options).json<ShownRoute>("POST", routes, { range, ...settingsOf(options) });
  const route = await reported(added, options);
  const note = `The operator's containers on a gateway reach the range as before, whatever their network; \`heddle network update NAME --deny ${shellWord(route.range)}\` closes it to a network.`;
  print(options, route, () => `added route ${route.range}\n\n${describe(route)}\n${note}`);
}

export async function update(range: string, options: RouteOptions & ConfirmFlags): Promise<void> {
  if (options.network && options.networks === false)
    throw usage("update", range, "give --network or --no-networks, not both");
  const change = settingsOf(options);
  if (Object.keys(change).length === 0)
    throw usage("update", range, "nothing would change; give an option, such as --via");
  const client = connect(options);
  const { gateways, networks } = await client.json<ShownRoute>("GET", pathOf(range));
  const isConfirmed = await confirmLists(options, `update route ${range}`, {
    gateway: [gateways.map(({ node }) => node), options.via],
    network: [networks, options.network],
  });
  if (!isConfirmed) return;
  const route = await reported(await client.json<ShownRoute>("PUT", pathOf(range), change), options);
  print(options, route, () => `updated route ${route.range}\n\n${describe(route)}`);
}

export async function list(options: RemoteOptions): Promise<void> {
  const found = await connect(options).json<readonly ShownRoute[]>("GET", routes);
  const rows = found.map(({ range, gateways, networks, nodes, unserved }) => [
    range,
    gateways.map(({ node, state }) => (state === "ready" ? node : `${node} (${state})`)).join(", "),
    networks.join(" "),
    nodes ? "yes" : "no",
    someOf(unserved),
  ]);
  print(options, found, () => table(["RANGE", "VIA", "NETWORKS", "NODES", "WITHOUT A GATEWAY"], rows));
}

export async function show(range: string, options: RemoteOptions): Promise<void> {
  const route = await connect(options).json<ShownRoute>("GET", pathOf(range));
  print(options, route, () => `route ${route.range}\n\n${describe(route)}`);
}

export async function remove(range: string, options: RemoteOptions): Promise<void> {
  await connect(options).send("DELETE", pathOf(range));
  print(options, { removed: range }, () => `removed route ${range}`);
}

function settingsOf({ via, network, networks, nodes }: RouteOptions): object {
  return {
    ...(via && { via }),
    ...(networks === false && { networks: [] }),
    ...(network && { networks: network }),
    ...(nodes !== undefined && { nodes }),
  };
}

/** The change is stored, so a failed request only leaves its gateways pending. */
async function reported(stored: ShownRoute, options: RemoteOptions): Promise<ShownRoute> {
  let route = stored;
  for (let poll = 0; poll < reportPolls.max; poll++) {
    if (route.gateways.every(({ state }) => state !== "pending")) break;
    await sleep(reportPolls.pauseMs);
    try {
      route = await connect(options).json<ShownRoute>("GET", pathOf(route.range));
    } catch {
      break;
    }
  }
  return route;
}

function describe(route: ShownRoute): string {
  const { range, networks, nodes, removedNetworks, denied = [], gateways, unserved } = route;
  const rows = gateways.map(
    ({ node, state, source = "", furtherSources = [], link, isDefaultRoute, problem }) => [
      node,
      state,
      [source, ...furtherSources].join(" "),
      problem ?? (link === undefined ? "" : `over ${link}${isDefaultRoute ? ", by its default route" : ""}`),
    ],
  );
  const clients = [...networks.map((name) => `network ${name}`), ...(nodes ? ["the operator's hosts"] : [])];
  const addresses = [
    ...gateways.flatMap(({ seenAs, furtherSources = [] }) => [
      ...(seenAs ? [seenAs] : []),
      ...furtherSources,
    ]),
    ...gateways
      .filter(({ seenAs }) => seenAs === undefined)
      .map(({ node, link }) => `the ${link === undefined ? "" : "public "}address of ${node}`),
  ];
  return [
    table(["GATEWAY", "STATE", "SOURCE", "WAY"], rows),
    "",
    `Admitted: ${clients.join(", ") || "nobody"}.`,
    ...denied.map(
      (each) =>
        `Network ${each.network} still denies ${each.range}; \`heddle network update ${shellWord(each.network)} --remove-deny ${shellWord(each.range)}\` opens all of that range.`,
    ),
    ...(removedNetworks.length > 0
      ? [`Removed since, and not admitted: ${removedNetworks.join(", ")}.`]
      : []),
    `The machines in ${range} must admit ${[...new Set(addresses)].join(", ")}.`,
    ...(unserved.length > 0 ? [`No gateway answers ${someOf(unserved)}; see \`heddle status\` there.`] : []),
  ].join("\n");
}

function usage(verb: string, range: string, why: string): FabricError {
  return new FabricError("CLI_USAGE", `${verb} route ${JSON.stringify(range)}: ${why}`);
}
