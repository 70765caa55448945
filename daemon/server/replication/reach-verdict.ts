/** Names the reason why servers with public addresses would not reach each other, with its fix. Pure. */
import { type Ip, isPublicIp } from "../../../base/addr/index.ts";
import type { Fault } from "../../../base/errors/index.ts";
import type { Visit } from "./call-back.ts";
import type { KnownMember } from "./member/member-directory.ts";
import type { Whereabouts } from "./member/whereabouts.ts";

/** A server of the fabric, as the joining or moving one sees it. */
export interface Counterpart extends Whereabouts {
  /** The address that its member has, or will have. */
  readonly address: Ip;
  /** Its call to the joining server; undefined if it has not answered. */
  readonly inbound?: Visit | undefined;
  /** The joining server's call to it. */
  readonly outbound?: Visit | undefined;
}

export interface Applicant {
  readonly own: Whereabouts;
  /** The source of this machine's connection to the admitting server, if it is none of the machine's own addresses. */
  readonly seenAs?: Ip | undefined;
  /** True if the only server has no member of etcd yet. */
  readonly isSecond?: boolean;
}

const privilegesFix =
  "run `heddle up` as root on both, or let the site's NAT forward between its own machines";

/** Returns the members that have started, except the named one. A server without a record has only the address of its member. */
export function counterpartsOf(
  members: readonly KnownMember[],
  all: readonly Whereabouts[],
  except: string,
): readonly Counterpart[] {
  return members
    .filter(({ name }) => name !== "" && name !== except)
    .map(({ name, address }) => ({
      name,
      privateAddress: address,
      ...all.find((each) => each.name === name),
      address,
    }));
}

/** Returns the first obstacle; undefined if there is none. */
export function obstacleOf(applicant: Applicant, servers: readonly Counterpart[]): Fault | undefined {
  const checks = [wrongOwnAddress, unmoved, unreachedHere, unreachedThere, unprivileged, unanswered];
  return checks.flatMap((check) => servers.flatMap((server) => check(applicant, server, servers) ?? []))[0];
}

type Check = (applicant: Applicant, server: Counterpart, all: readonly Counterpart[]) => Fault | undefined;

const portsOf = ({ unreached }: Visit) => `TCP port ${unreached.join(" or ")}`;

const wrongOwnAddress: Check = ({ own, seenAs }, { name, inbound, outbound }) => {
  if (seenAs === undefined || (inbound?.way !== "none" && outbound?.way !== "none")) return undefined;
  const stated = own.publicAddress ?? own.privateAddress;
  return {
    summary: `this machine is behind NAT: its connections come from ${seenAs}, and ${name} does not reach it at ${stated} in both directions`,
    fix: `set --public-address ${seenAs} if that address leads to this machine; otherwise the machine can only be a node`,
  };
};

const isUnmoved = ({ address, publicAddress, outbound }: Counterpart) =>
  outbound?.way === "none" && address !== publicAddress && !isPublicIp(address);

const unmoved: Check = ({ own, isSecond }, server, all) => {
  if (own.publicAddress === undefined || !isUnmoved(server)) return undefined;
  if (isSecond)
    return {
      summary: `${server.name} has only the private address ${server.address}, at which this machine does not reach etcd's ports`,
      fix: `set --public-address on ${server.name} and restart Heddle there; at the same site, open its firewall`,
    };
  const names = all.filter(isUnmoved).map(({ name }) => name);
  const unset = all.filter((each) => isUnmoved(each) && !each.publicAddress).map(({ name }) => name);
  const first =
    unset.length > 0 ? `set --public-address on ${unset.join(", ")}, restart Heddle there, and ` : "";
  return {
    summary: `etcd has the private address ${server.address} for ${server.name}, which this machine does not reach`,
    fix: `${first}run \`heddle server move\` on ${names.join(", ")}; at the same site, open the firewall instead`,
  };
};

const unreachedHere: Check = ({ own }, { name, inbound, outbound, address, privateAddress }) => {
  // The site's NAT forwards between its machines, so the public address would work if it were right.
  const hasHairpin = outbound?.way === "direct" && address !== privateAddress;
  if (!inbound || inbound.way === "direct" || (inbound.way !== "none" && !hasHairpin)) return undefined;
  const option = own.publicAddress ? "--public-address" : "--advertise";
  return {
    summary: `${name} cannot reach this server at ${own.publicAddress ?? own.privateAddress} on ${portsOf(inbound)}`,
    fix: `open the firewall of this machine and of its provider for ${name}, or correct ${option}`,
  };
};

const unreachedThere: Check = (_, { name, address, outbound }) =>
  outbound?.way === "none"
    ? {
        summary: `this machine cannot reach ${name} at ${address} on ${portsOf(outbound)}`,
        fix: `open the firewall of ${name} and of its provider for this machine, or correct its --public-address`,
      }
    : undefined;

const unprivileged: Check = (_, { name, inbound, outbound }) =>
  [inbound?.way, outbound?.way].includes("unprivileged")
    ? {
        summary: `${name} and this server reach each other only at their private addresses, which needs rules in their kernels`,
        fix: privilegesFix,
      }
    : undefined;

const unanswered: Check = (_, { name, inbound }) =>
  inbound
    ? undefined
    : {
        summary: `${name} has not tested this server's address`,
        fix: "start Heddle there",
      };
