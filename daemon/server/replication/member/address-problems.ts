/** The problems of a member whose address is gone or has changed, and of a copy of its machine. */
import { type Ip, isLoopback } from "../../../../base/addr/index.ts";
import { FabricError } from "../../../../base/errors/index.ts";
import type { Problem } from "../../../../base/problems/index.ts";
import { etcdPorts } from "./addresses.ts";
import { type ClusterView, labelOf } from "./cluster-view.ts";
import type { MemberRecord } from "./member-directory.ts";

/** `fixedBy` is the setting that names the address. */
export function missingAddress(address: Ip, fixedBy: string | undefined): Problem {
  const code = "address-missing";
  if (fixedBy !== undefined) return { code, facts: { kind: "fixed", address, fixedBy } };
  return { code, facts: { kind: "member", address, isFirst: isLoopback(address) } };
}

/** Returns a problem if this member has moved and reaches no quorum. A quorum would have recorded the new address. */
export function movedAway(
  view: ClusterView,
  record: Pick<MemberRecord, "id" | "publicAddress" | "configuredAddress" | "sighting">,
  address: Ip,
): Problem | undefined {
  const { sighting } = record;
  const code = "servers-moved";
  if (sighting?.fault) return { code, facts: { kind: "failed", ...sighting.fault } };
  if (sighting && !view.hasQuorum) return { code, facts: { kind: "moving", address: sighting.address } };
  if (record.publicAddress) return view.hasQuorum ? undefined : outdatedAddress(record, false);
  const own = view.members.find(({ id }) => id === record.id);
  if (view.hasQuorum || !own || own.address === address) return undefined;
  const others = view.members.filter((member) => member !== own && member.state === "silent");
  if (others.length === 0) return undefined;
  const names = others.map(labelOf);
  const addresses = others.map((each) => each.address);
  return { code, facts: { kind: "alone", from: own.address, to: address, names, addresses } };
}

/** Returns a problem if `--public-address` has changed. The other servers' ports admit only the previous address. */
export function outdatedAddress(
  { publicAddress, configuredAddress }: Pick<MemberRecord, "publicAddress" | "configuredAddress">,
  hasQuorum: boolean,
): Problem | undefined {
  if (!publicAddress || !configuredAddress || publicAddress === configuredAddress) return undefined;
  return { code: "servers-moved", facts: { kind: "setting", publicAddress, configuredAddress, hasQuorum } };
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
    const facts = { kind: "other", name: member.name, address, ports: etcdPorts } as const;
    return { code: "servers-moved", subject: member.name, facts };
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
