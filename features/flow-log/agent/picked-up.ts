/**
 * After a flush of its table, conntrack takes the next packet of a running TCP connection for the first one, so it may have
 * client and server the wrong way round. Only the ports then hint at the direction. Pure.
 */
import type { Connection } from "../../../kernel/index.ts";

/** Linux, Windows and macOS choose the ports of clients from here upwards. */
const clientPortMin = 32_768;

/** Returns true if the ports of a connection that was picked up do not show which end is the client. */
export function hasUnknownDirection({ isPickedUp, sourcePort, destinationPort }: Connection): boolean {
  return isPickedUp === true && sourcePort < clientPortMin === destinationPort < clientPortMin;
}

/** Turns a connection round if it was picked up, and its destination has the port of a client. */
export function inLikelyDirection<T extends Connection>(connection: T): T {
  const { isPickedUp, dialled, source, sourcePort, destination, destinationPort } = connection;
  if (!isPickedUp || dialled || sourcePort >= clientPortMin || destinationPort < clientPortMin)
    return connection;
  return {
    ...connection,
    source: destination,
    sourcePort: destinationPort,
    destination: source,
    destinationPort: sourcePort,
  };
}
