/** `heddle bgp peer add | ls | rm`, and `heddle bgp status`, which shows the sessions of this node. */
import type { BgpPeerShape } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { readValue } from "../../base/files/index.ts";
import type { BgpPeerSpec, BgpSession, IgnoredRoute } from "../../bgp/index.ts";
import type { PathsDetails, WithdrawnPrefixes } from "../../daemon/index.ts";
import { connect } from "../connection.ts";
import { type RemoteOptions, wholeNumber } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

interface AddOptions extends RemoteOptions {
  readonly address?: string;
  readonly mesh?: boolean;
  readonly as?: string;
  readonly localAs?: string;
  readonly node?: readonly string[];
  readonly zone?: readonly string[];
  readonly passwordFile?: string;
  readonly bfd?: boolean;
}

const peers = "/v1/heddle/bgp/peers";
const asMax = 2 ** 32 - 1;

export async function addPeer(name: string, options: AddOptions): Promise<void> {
  const { address, mesh = false, as, localAs, node, zone, passwordFile, bfd } = options;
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
  const spec: BgpPeerSpec = {
    name,
    ...(address !== undefined && { address }),
    ...(as !== undefined && { as: wholeNumber("--as", as, 1, asMax) }),
    ...(localAs !== undefined && { localAs: wholeNumber("--local-as", localAs, 1, asMax) }),
    ...(node && { nodes: node }),
    ...(zone && { zones: zone }),
    ...(passwordFile !== undefined && { password: readValue("--password-file", passwordFile) }),
    ...(bfd && { bfd }),
  };
  const added = await connect(options).json<BgpPeerShape>("POST", peers, spec);
  print(
    options,
    added,
    () =>
      `added BGP peer ${added.name}: nodes of AS ${added.localAs} talk to ${added.address ?? "each other"}${added.address === undefined ? "" : ` of AS ${added.as}`}; see \`heddle bgp status\` on a node`,
  );
}

export async function listPeers(options: RemoteOptions): Promise<void> {
  const found = await connect(options).json<readonly BgpPeerShape[]>("GET", peers);
  print(options, found, () =>
    table(
      ["NAME", "ADDRESS", "AS", "LOCAL AS", "NODES", "ZONES", "PASSWORD", "BFD"],
      found.map(({ name, address, as, localAs, nodes, zones, hasPassword, bfd }) => [
        name,
        address ?? "all nodes",
        as,
        localAs,
        nodes?.join(" ") ?? "all",
        zones?.join(" ") ?? "all",
        hasPassword ? "yes" : "no",
        bfd ? "yes" : "no",
      ]),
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
  /** Absent in earlier releases. */
  readonly ignored?: readonly IgnoredRoute[];
  readonly withdrawn?: WithdrawnPrefixes;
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
    ignored = [],
    problem,
  } = details ?? { sessions: [], announced: [] };
  const paths = components.find(({ name }) => name === "paths")?.details as PathsDetails | undefined;
  const failing = paths?.failing.filter(({ backend }) => backend === "bgp") ?? [];
  const own = component
    ? `${sessionTable(sessions)}\n\n${prefixLines(announced, withdrawn)}${ignoredTable(ignored)}`
    : `node ${node} has no BGP peer; add one with \`heddle bgp peer add\``;
  const faults = new Set(failing.map(({ summary }) => `\n${summary}`));
  print(options, { node, sessions, announced, withdrawn, ignored, failing, problem }, () =>
    faults.size === 0 ? own : `${own}\n${[...faults].join("")}`,
  );
  if (problem === undefined) return;
  process.stderr.write(`heddle: ${problem}\n`);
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

function prefixLines(announced: readonly string[], withdrawn: WithdrawnPrefixes | undefined): string {
  if (withdrawn)
    return `announced: ${announced.join(" ") || "nothing"}\nwithdrawn: ${withdrawn.prefixes.join(" ")}, because ${withdrawn.reason}`;
  return `announced: ${announced.join(" ") || "nothing: no network with --advertise has a block here"}`;
}
