/**
 * The two addresses of a server, and the choice between them. etcd knows one address per member, which is the public one
 * from a join or a move on (docs/internals/invariants.md#addresses-of-servers).
 *
 * Always holds: a private address of a public member is tried only on a link of this host, and used only after the machine
 * there has proved its identity. Two sites may have the same private addresses.
 */
import { networkInterfaces } from "node:os";
import { cidrContains, cidrFromIp, type Ip, isIp, parseIp } from "../../../../base/addr/index.ts";

export interface Whereabouts {
  /** The name of the member. */
  readonly name: string;
  /** The address on which the machine listens. */
  readonly privateAddress: Ip;
  /** The machine's `--public-address`, whether or not its member has moved there. */
  readonly publicAddress?: Ip | undefined;
  /** The name of the server in the roster. */
  readonly hostName?: string;
  /** The server's port for agents. An old record lacks this and the key. */
  readonly controlPort?: number | undefined;
  /** PEM. It verifies the member's claim to a new address. */
  readonly publicKey?: string;
  /** Unix time until which a joining server is admitted. Absent for a member. */
  readonly untilMs?: number;
}

export function hostHas(ip: Ip): boolean {
  return ownAddresses().some((own) => own.ip === ip);
}

/** Returns the private address of a machine behind NAT, if it may be that of a neighbour on a link of this host. */
export function nearbyAddress({ privateAddress, publicAddress }: Whereabouts): Ip | undefined {
  if (publicAddress === undefined || publicAddress === privateAddress) return undefined;
  const own = ownAddresses();
  const isOnLink = own.some(({ ip, prefix }) => cidrContains(cidrFromIp(ip, prefix), privateAddress));
  return isOnLink && !own.some(({ ip }) => ip === privateAddress) ? privateAddress : undefined;
}

/** True if the member's address is not on an interface of its machine. */
export function isTranslated(address: Ip, all: readonly Whereabouts[] = []): boolean {
  return all.some((each) => each.publicAddress === address && each.privateAddress !== address);
}

function ownAddresses(): readonly { readonly ip: Ip; readonly prefix: number }[] {
  return Object.values(networkInterfaces()).flatMap((each = []) =>
    each.flatMap(({ address, cidr }) =>
      cidr ? { ip: parseIp(address), prefix: Number(cidr.split("/")[1]) } : [],
    ),
  );
}

/** The addresses go into the rules of the kernel, so a damaged record must not pass. */
export function isWhereabouts({
  name,
  privateAddress,
  publicAddress = privateAddress,
}: Whereabouts): boolean {
  return typeof name === "string" && [privateAddress, publicAddress].every((ip) => isIp(String(ip)));
}
