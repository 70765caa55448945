/** The problems of a member whose address is gone or has changed, and of a copy of its machine. */
import { type Ip, isLoopback } from "../../../../base/addr/index.ts";
import { FabricError } from "../../../../base/errors/index.ts";
import { type Problem, problemOfFault } from "../../../../base/problems/index.ts";
import { shellWord } from "../../../../base/text/index.ts";
import { etcdPorts } from "./addresses.ts";
import { type ClusterView, labelOf } from "./cluster-view.ts";
import type { MemberRecord } from "./member-directory.ts";

/** `fixedBy` is the setting that names the address. */
export function missingAddress(address: Ip, fixedBy: string | undefined): Problem {
  const code = "address-missing";
  if (fixedBy === undefined) {
    const summary = isLoopback(address)
      ? "this host has no address yet"
      : `this host lacks its address ${address}`;
    return { code, summary, fix: "check its link and DHCP; the server follows the next address by itself" };
  }
  return {
    code,
    summary: `this host lacks the address ${address}, which --${fixedBy} sets`,
    fix: "give the host that address again, or replace it in the settings and restart Heddle; an address outside of a NAT belongs in --public-address",
  };
}

/** Returns a problem if this member has moved and reaches no quorum. A quorum would have recorded the new address. */
export function movedAway(
  view: ClusterView,
  record: Pick<MemberRecord, "id" | "publicAddress" | "configuredAddress" | "sighting">,
  address: Ip,
): Problem | undefined {
  const { sighting } = record;
  if (sighting?.fault) return problemOfFault("servers-moved", sighting.fault);
  if (sighting && !view.hasQuorum)
    return {
      code: "servers-moved",
      summary: `this server has the new public address ${sighting.address}, and is moving there`,
      fix: "wait a moment; if this lasts, run `heddle server ls` on another server",
    };
  if (record.publicAddress) return view.hasQuorum ? undefined : outdatedAddress(record, false);
  const own = view.members.find(({ id }) => id === record.id);
  if (view.hasQuorum || !own || own.address === address) return undefined;
  const others = view.members.filter((member) => member !== own && member.state === "silent");
  if (others.length === 0) return undefined;
  const names = others.map(labelOf).join(", ");
  const placeholders = others.map((member) => `ADDRESS_OF_${labelOf(member)}`).join(" ");
  return {
    code: "servers-moved",
    summary: `the address of this server has changed from ${own.address} to ${address}, and it does not find ${names} at ${others.map((each) => each.address).join(", ")}`,
    fix: `if they have new addresses too, run \`heddle recover addresses ${placeholders}\` here; otherwise start them, or check the firewalls; if they are lost for good, run \`heddle recover quorum\``,
  };
}

/** Returns a problem if `--public-address` has changed. The other servers' ports admit only the previous address. */
export function outdatedAddress(
  { publicAddress, configuredAddress }: Pick<MemberRecord, "publicAddress" | "configuredAddress">,
  hasQuorum: boolean,
): Problem | undefined {
  if (!publicAddress || !configuredAddress || publicAddress === configuredAddress) return undefined;
  const command = hasQuorum
    ? "`heddle server move` on this server"
    : `\`heddle recover addresses ${shellWord(configuredAddress)}\` on another server`;
  return {
    code: "servers-moved",
    summary: `--public-address is ${configuredAddress}, but the other servers know this one at ${publicAddress}`,
    fix: `run ${command}, or correct the setting`,
  };
}

/** Replaces the advice to start or forget a server that has claimed a new address. */
export function besideMoved(
  problems: readonly Problem[],
  { members }: ClusterView,
  claimOf: (name: string) => Ip | undefined,
): Problem[] {
  return problems.map((problem) => {
    const member = members.find(
      ({ name }) => problem.code === "etcd-member-down" && name === problem.subject,
    );
    const address = member && claimOf(member.name);
    if (!address) return problem;
    return {
      ...problem,
      code: "servers-moved",
      summary: `${member.name} has the new public address ${address}, and its etcd has not moved there yet`,
      fix: `if this lasts, open TCP ports ${Object.values(etcdPorts).join(" and ")} between ${address} and the other servers, also at their providers`,
    };
  });
}

/** Returns an error if the member answers although no etcd runs here. That shows a copy even if it has the original's ids. */
export function runsElsewhere(
  { members }: ClusterView,
  { id, name }: Pick<MemberRecord, "id" | "name">,
  process: { readonly pid: number | undefined },
): FabricError | undefined {
  const own = members.find((member) => member.id === id && member.version !== undefined);
  return own && process.pid === undefined ? copyOf(name, own.address) : undefined;
}

export function copyOf(name: string, original: Ip): FabricError {
  return new FabricError(
    "DAEMON_MACHINE_COPIED",
    `this machine is a copy of server ${name}, which runs at ${original}`,
    { fix: "run `heddle recover machine --new`, and join with a token" },
  );
}
