/** The address of a server: `unix:PATH`, or `HOST:PORT` with IPv6 in brackets. */
import { FabricError } from "../../base/errors/index.ts";

const unixPrefix = "unix:";

/** In the form that node:net expects. */
export type SocketAddress = { readonly path: string } | ReturnType<typeof splitHostPort>;

export function isSocket(address: string): boolean {
  return address.startsWith(unixPrefix);
}

export function splitHostPort(address: string): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(":");
  const host = address.slice(0, colon).replace(/^\[(.*)\]$/, "$1");
  return { host, port: Number(address.slice(colon + 1)) };
}

export function socketAddress(address: string): SocketAddress {
  return isSocket(address) ? { path: address.slice(unixPrefix.length) } : splitHostPort(address);
}

export function listenFailed(address: string, reason: string, cause?: unknown): FabricError {
  return new FabricError(
    "CONTROL_LISTEN_FAILED",
    `listen on ${address}: ${reason}; choose another address or stop the program that uses it`,
    { cause, details: { address } },
  );
}
