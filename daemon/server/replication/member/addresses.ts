/** Where a member listens. The ports differ from etcd's defaults, because Debian's package runs a service on those. */
import { createServer } from "node:net";
import { type Ip, joinHostPort, parseIp } from "../../../../base/addr/index.ts";
import { FabricError } from "../../../../base/errors/index.ts";
import { etcdPorts } from "../../../../store/index.ts";
import type { MemberRecord } from "./member-directory.ts";

export { etcdPorts };

export const clientAddress = (address: Ip) => joinHostPort(address, etcdPorts.client);
export const clientUrl = (address: Ip) => `https://${clientAddress(address)}`;
export const peerUrl = (address: Ip) => `https://${joinHostPort(address, etcdPorts.peer)}`;

export function addressIn(url: string): Ip {
  return parseIp(new URL(url).hostname.replace(/^\[|\]$/g, ""));
}

/** Returns the function that leads the public addresses of this host's member to the one on which its etcd listens. */
export function dialOf(
  { id, members, publicAddress }: Pick<MemberRecord, "id" | "members" | "publicAddress">,
  listensOn: () => Ip | undefined,
): (address: Ip) => Ip {
  const listed = members.find((member) => member.id === id)?.address;
  const isOwn = (address: Ip) => publicAddress !== undefined && [publicAddress, listed].includes(address);
  return (address) => (isOwn(address) ? (listensOn() ?? address) : address);
}

/** @throws ETCD_CANNOT_LISTEN */
export async function assertPortsFree(address: Ip): Promise<void> {
  for (const port of Object.values(etcdPorts)) {
    const cause = await new Promise<NodeJS.ErrnoException | undefined>((resolve) => {
      const server = createServer((socket) => socket.destroy()).once("error", resolve);
      server.listen(port, address, () => server.close(() => resolve(undefined)));
    });
    if (!cause) continue;
    const why =
      cause.code === "EADDRINUSE"
        ? {
            summary: `TCP port ${port} of ${address} is taken`,
            fix: `end the program that \`ss -ltnp sport = :${port}\` shows`,
          }
        : {
            summary: `cannot listen on ${address} (${cause.code})`,
            fix: "give the server an address of this host",
          };
    throw new FabricError("ETCD_CANNOT_LISTEN", `start etcd: ${why.summary}`, {
      fix: why.fix,
      cause,
      details: { address, port },
    });
  }
}
