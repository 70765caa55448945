/** `heddle link add | ls | rm | revoke`. */

import { printable } from "../../base/files/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import type { AdmittedDatacenter, LinkStatus } from "../../control/index.ts";
import { connect } from "../connection.ts";
import { type RemoteOptions, valueOrFile } from "../options.ts";
import { print } from "../print.ts";
import { table } from "../table.ts";

interface AddOptions extends RemoteOptions {
  readonly server: readonly string[];
  readonly token: string;
}

const links = "/v1/heddle/links";
const admitted = "/v1/heddle/admitted";

export async function add(name: string, options: AddOptions): Promise<void> {
  const spec = { name, servers: options.server, token: valueOrFile("--token", options.token) };
  const link = await connect(options).json<LinkStatus>("POST", links, spec);
  const next =
    link.services + link.leftOutCount > 0
      ? `its services are SERVICE.service.${link.name}.consul`
      : "it shows no services yet: run `heddle export add SERVICE` there";
  print(options, link, () => [`added link ${link.name} (${link.state}); ${next}`, ...notes(link)].join("\n"));
}

export async function list(options: RemoteOptions): Promise<void> {
  const found = await connect(options).json<readonly LinkStatus[]>("GET", links);
  const rows = found.map(({ name, state, roundTripMs, ageMs, services, servers, learnedServers = [] }) => [
    name,
    state,
    roundTripMs === undefined ? undefined : `${roundTripMs.toFixed(1)} ms`,
    ageMs === undefined ? undefined : formatDuration(ageMs),
    services,
    [...servers, ...learnedServers].join(" "),
  ]);
  const heading = ["NAME", "STATE", "ROUND TRIP", "AGE", "SERVICES", "SERVERS"];
  print(options, found, () => [table(heading, rows), "", ...found.flatMap(notes)].join("\n").trimEnd());
}

export async function listAdmitted(options: RemoteOptions): Promise<void> {
  const found = await connect(options).json<readonly AdmittedDatacenter[]>("GET", admitted);
  const rows = found.map(({ name, revoked, certificateUntilMs }) => [
    name,
    revoked ? "revoked" : `until ${new Date(certificateUntilMs).toISOString()}`,
  ]);
  print(options, found, () => table(["NAME", "CERTIFICATE"], rows));
}

export async function remove(name: string, options: RemoteOptions): Promise<void> {
  await connect(options).send("DELETE", `${links}/${encodeURIComponent(name)}`);
  print(options, { removed: name }, () => `removed link ${name}`);
}

export async function revoke(name: string, options: RemoteOptions): Promise<void> {
  await connect(options).send("DELETE", `${admitted}/${encodeURIComponent(name)}`);
  print(options, { revoked: name }, () => `revoked datacenter ${name}; it needs a new token to link again`);
}

function notes({
  name,
  error,
  unreachedServers = [],
  overlaps,
  leftOut,
  leftOutCount,
}: LinkStatus): readonly string[] {
  return [
    ...(error === undefined ? [] : [error]),
    ...unreachedServers.map((server) => `no failover to the server at ${server}`),
    ...overlaps.map(
      (pool) => `its pool ${pool} overlaps a local range; instances there need a wan or IPv6 address`,
    ),
    ...leftOut.map((instance) => `left out ${instance}`),
    ...(leftOutCount > leftOut.length ? [`left out ${leftOutCount - leftOut.length} more`] : []),
  ].map((note) => printable(`${name}: ${note}`));
}
