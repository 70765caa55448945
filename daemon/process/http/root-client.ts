/**
 * Tells whether root on this host has opened a TCP connection. Loaded only for the first ACL token, which Consul's clients
 * request at the port. Source: proc_net(5).
 */
import { readFile } from "node:fs/promises";
import type { ApiRequest } from "../../../api/index.ts";
import { peersOf } from "../../../host/index.ts";

export async function isFromRoot({ connection }: ApiRequest): Promise<boolean> {
  // In a cluster, every pod in the host's network may run as root.
  if (process.env["KUBERNETES_SERVICE_HOST"] !== undefined) return false;
  const read = (table: string) => readFile(`/proc/self/net/${table}`, "latin1").catch(() => "");
  const plain = (address = "") => address.replace(/^::ffff:(?=\d+\.)/, "");
  // The client's socket has the ends of this one in reverse.
  return peersOf((await read("tcp")) + (await read("tcp6"))).some(
    ({ localIp, port, ip, remotePort, uid }) =>
      uid === 0 &&
      localIp === plain(connection?.remoteAddress) &&
      port === connection?.remotePort &&
      ip === plain(connection.localAddress) &&
      remotePort === connection.localPort,
  );
}
