/** `heddle bgp peer add | update | ls | rm`, and `heddle bgp status`, which shows the sessions of this node. */

import { FabricError } from "../../base/errors/index.ts";
import { printable, readValue } from "../../base/files/index.ts";
import type { BgpPeerChange, BgpPeerSpec, BgpSession, IgnoredRoute } from "../../bgp/index.ts";
import type { BgpPeerShape, PathsDetails, WithdrawnPrefixes } from "../../features/index.ts";
import { type ConfirmFlags, confirmLists } from "../confirm.ts";
import { connect } from "../connection.ts";
import { duration, type RemoteOptions, wholeNumber } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

interface PeerOptions extends RemoteOptions {
  readonly address?: string;
  readonly as?: string;
  readonly localAs?: string;
  readonly node?: readonly string[];
  readonly zone?: readonly string[];
  readonly passwordFile?: string;
  readonly bfd?: boolean;
  readonly holdTime?: string;
  readonly ttlSecurity?: boolean;
}

interface AddOptions extends PeerOptions {
  readonly mesh?: boolean;
}

interface UpdateOptions extends PeerOptions, ConfirmFlags {
  readonly allNodes?: boolean;
  /** False with `--no-password`. */
  readonly password?: boolean;
}

const peers = "/v1/heddle/bgp/peers";
const asMax = 2 ** 32 - 1;

export async function addPeer(name: string, options: AddOptions): Promise<void> {
  const { address, mesh = false, as } = options;
  if (mesh === (address !== undefined))
    throw new FabricError(
      "CLI_USAGE",
      `add BGP peer ${JSON.stringify(name)}: give --address or --mesh, one of them`,
    );
  if (address !== undefined && as === undefined)
    throw new FabricError(
      "CLI_USAGE",
      `add BGP peer ${JSON.stringify(name)}: give the router's AS number with --as`,
    );
  const spec: BgpPeerSpec = { name, ...settingsOf(options) };
  const added = await connect(options).json<BgpPeerShape>("POST", peers, spec);
  print(
    options,
    added,
    () =>
      `added BGP peer ${added.name}: nodes of AS ${added.localAs} talk to ${added.address ?? "each other"}${added.address === undefined ? "" : ` of AS ${added.as}`}; see \`heddle bgp status\` on a node`,
  );
}

export async function updatePeer(name: string, options: UpdateOptions): Promise<void> {
  const usage = (why: string) =>
    new FabricError("CLI_USAGE", `update BGP peer ${JSON.stringify(name)}: ${why}`);
  if (options.password === false && options.passwordFile !== undefined)
    throw usage("give --password-file or --no-password, not both");
  const change: BgpPeerChange = {
    ...(options.allNodes && { nodes: [], zones: [] }),
    ...(options.password === false && { password: null }),
    ...settingsOf(options),
  };
  if (Object.keys(change).length === 0) throw usage("nothing would change; give an option, such as --node");
  const path = `${peers}/${encodeURIComponent(name)}`;
  const client = connect(options);
  const listed = await client.json<readonly BgpPeerShape[]>("GET", peers);
  const { nodes = [], zones = [] } = listed.find((peer) => peer.name === name) ?? {};
  const lists = { node: [nodes, options.node], zone: [zones, options.zone] } as const;
  if (!(await confirmLists(options, `update BGP peer ${name}`, lists))) return;
  const updated = await client.json<BgpPeerShape>("PUT", path, change);
  print(options, updated, () => `updated BGP peer ${name}; see \`heddle bgp status\` on a node`);
}

function settingsOf(options: PeerOptions): Omit<BgpPeerSpec, "name"> {
  const { address, as, localAs, node, zone, passwordFile, bfd, holdTime, ttlSecurity } = options;
  return {
    ...(address !== undefined && { address }),
    ...(as !== undefined && { as: wholeNumber("--as", as, 1, asMax) }),
    ...(localAs !== undefined && { localAs: wholeNumber("--local-as", localAs, 1, asMax) }),
    ...(node && { nodes: node }),
    ...(zone && { zones: zone }),
    ...(passwordFile !== undefined && { password: readValue("--password-file", passwordFile) }),
    ...(bfd !== undefined && { bfd }),
    ...(holdTime !== undefined && { holdTimeSeconds: duration("--hold-time", holdTime) / 1000 }),
    ...(ttlSecurity !== undefined && { ttlSecurity }),
  };
}

export async function listPeers(options: RemoteOptions): Promise<void> {
  const found = await connect(options).json<readonly BgpPeerShape[]>("GET", peers);
  print(options, found, () =>
    table(
      ["NAME", "ADDRESS", "AS", "LOCAL AS", "NODES", "ZONES", "PASSWORD", "BFD", "HOLD TIME", "TTL SECURITY"],
      found.map(
        ({ name, address, as, localAs, nodes, zones, hasPassword, bfd, holdTimeSeconds, ttlSecurity }) => [
          name,
          address ?? "all nodes",
          as,
          localAs,
          nodes?.join(" ") ?? "all",
          zones?.join(" ") ?? "all",
          hasPassword ? "yes" : "no",
          bfd ? "yes" : "no",
          holdTimeSeconds === undefined ? "default" : `${holdTimeSeconds}s`,
          ttlSecurity ? "yes" : "no",
        ],
      ),
    ),
  );
}

export async function removePeer(name: string, options: RemoteOptions): Promise<void> {
  await connect(options).send("DELETE", `${peers}/${encodeURIComponent(name)}`);
  print(options, { removed: name }, () => `removed BGP peer ${name}`);
}

interface BgpDetails {
  readonly sessions: readonly BgpSession[];
  readonly announced: readonly string[];
  readonly ignored?: readonly IgnoredRoute[];
  readonly withdrawn?: WithdrawnPrefixes;
  /** Prefixes that no session carries. */
  readonly unannounced?: readonly string[];
  /** Each reads `<cause>; <what to do>`. */
  readonly faults?: readonly string[];
  readonly problem?: string;
}

/** Exit status 1 if BIRD does not run as desired. */
export async function status(options: RemoteOptions): Promise<void> {
  const { components, node } = await connect(options).status();
  const component = components.find(({ name }) => name === "bgp");
  const details = component?.details as BgpDetails | undefined;
  const {
    sessions,
    announced,
    withdrawn,
    unannounced = [],
    faults = [],
    ignored = [],
    problem,
  } = details ?? { sessions: [], announced: [] };
  const paths = components.find(({ name }) => name === "paths")?.details as PathsDetails | undefined;
  const failing = paths?.failing.filter(({ backend }) => backend === "bgp") ?? [];
  const own = component
    ? `${sessionTable(sessions)}\n\n${prefixLines(announced, unannounced, withdrawn)}${ignoredTable(ignored)}`
    : `node ${node} has no BGP peer; add one with \`heddle bgp peer add\``;
  const notes = new Set([...faults, ...failing.map(({ summary }) => summary)]);
  const shown = { node, sessions, announced, unannounced, withdrawn, ignored, faults, failing, problem };
  print(options, shown, () => (notes.size === 0 ? own : `${own}\n\n${[...notes].join("\n")}`));
  if (problem === undefined) return;
  process.stderr.write(`heddle: ${printable(problem)}\n`);
  process.exitCode = 1;
}

const reasons = {
  unresolved: "its next hop is unreachable",
  host: "a route of the host takes precedence",
} as const;

function ignoredTable(ignored: readonly IgnoredRoute[]): string {
  const rows = ignored.map(({ to, peer, reason }) => [to, peer, reasons[reason]]);
  return rows.length === 0 ? "" : `\n\n${table(["NOT INSTALLED", "PEER", "REASON"], rows)}`;
}

function sessionTable(sessions: readonly BgpSession[]): string {
  const rows = sessions.map(({ peer, address, as, state, sinceMs, families, lastError }) => [
    peer,
    address,
    as,
    state,
    sinceMs === 0 ? "" : new Date(sinceMs).toISOString(),
    families.reduce((sum, each) => sum + each.announced, 0),
    families.reduce((sum, each) => sum + each.learned, 0),
    lastError ?? "",
  ]);
  const head = ["PEER", "ADDRESS", "AS", "STATE", "SINCE", "ANNOUNCED", "LEARNED", "LAST ERROR"];
  return table(head, rows);
}

function prefixLines(
  announced: readonly string[],
  unannounced: readonly string[],
  withdrawn: WithdrawnPrefixes | undefined,
): string {
  const others = [
    ...(unannounced.length > 0 ? [`not announced: ${unannounced.join(" ")}`] : []),
    ...(withdrawn ? [`withdrawn: ${withdrawn.prefixes.join(" ")}, because ${withdrawn.reason}`] : []),
  ];
  const nothing = others.length > 0 ? "nothing" : "nothing: no network with --advertise has a block here";
  return [`announced: ${announced.join(" ") || nothing}`, ...others].join("\n");
}
