/** Where a listener listens, and the error if it cannot: the cause, and what the operator can do. */
import type { Ip } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";

export interface Endpoint {
  readonly address: Ip;
  /** 0: any free port, which `start` returns. */
  readonly port: number;
}

const advice: Readonly<Record<string, readonly [why: string, fix: string]>> = {
  EADDRINUSE: [
    "another program uses the port",
    "find it with `ss -lnptu` and stop it, or choose another port",
  ],
  EACCES: ["ports below 1024 need CAP_NET_BIND_SERVICE", "run as root or choose a higher port"],
  EADDRNOTAVAIL: ["no interface has this address", "add it or choose another"],
};

export function listenFailed(transport: "UDP" | "TCP", endpoint: Endpoint, cause: unknown): FabricError {
  const code = cause instanceof Error && "code" in cause ? String(cause.code) : "unknown error";
  const host = endpoint.address.includes(":") ? `[${endpoint.address}]` : endpoint.address;
  const [what, fix] = advice[code] ?? ["check the cause"];
  return new FabricError(
    "DNS_LISTEN_FAILED",
    `listen for DNS on ${host}:${endpoint.port}/${transport}: ${code}: ${what}`,
    {
      fix,
      cause,
      details: { address: endpoint.address, port: endpoint.port, transport, errno: code },
    },
  );
}
