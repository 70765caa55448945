/** A listener on `::` serves both address families, but cannot open on a kernel that was booted with `ipv6.disable=1`. */
import { createServer } from "node:net";
import { parseIp } from "../../base/addr/index.ts";
import type { HostPort } from "./host-port.ts";

/** Returns `0.0.0.0` in place of `::` if this process can have no IPv6 socket. A host without an IPv6 address keeps `::`. */
export async function supportedListener(listener: HostPort, probe = ipv6Error): Promise<HostPort> {
  const lacksIpv6 = listener.ip === "::" && (await probe()) === "EAFNOSUPPORT";
  return lacksIpv6 ? { ...listener, ip: parseIp("0.0.0.0") } : listener;
}

/** Listens on IPv6's loopback address for a moment, and returns the code of the error. */
function ipv6Error(): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code));
    server.listen(0, "::1", () => server.close(() => resolve(undefined)));
  });
}
