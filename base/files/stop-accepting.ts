/**
 * Closes an HTTP server without cutting a connection whose first request is on its way. `close` of node:http destroys such a
 * connection as idle, and its client, unlike that of a reused one, does not expect that and does not repeat the request.
 */
import type { Server } from "node:http";
import type { Socket } from "node:net";

/** Resolves when all connections have ended. The caller must end those of `unused` that stay silent. */
export function stopAccepting(server: Server, unused: ReadonlySet<Socket>): Promise<void> {
  for (const socket of unused) socket.destroy = () => socket;
  const closed = new Promise<void>((resolve) => server.close(() => resolve()));
  for (const socket of unused) Reflect.deleteProperty(socket, "destroy");
  return closed;
}
