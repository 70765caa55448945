/** The listeners of a process's API: a Unix socket for local commands, plain TCP on loopback, and TLS for other hosts. */

import { hostname } from "node:os";
import { join } from "node:path";
import {
  type ApiHandler,
  type ApiOptions,
  fromNode,
  fromPort,
  guardHost,
  guardPosts,
  HttpServer,
  type Leave,
  lazyApi,
  ResponseTimes,
  rightsAtSocket,
  type TrustBackend,
  withPage,
} from "../../../api/index.ts";
import { isLoopback } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { noteLimited } from "../../../base/queue/index.ts";
import { covers, type HostPort, requireLoopback } from "../host-port.ts";
import { apiSockets, type ServerOptions } from "../options.ts";
import type { Teardown } from "../teardown.ts";
import type { FabricIssuer } from "./fabric-issuer.ts";
import { type Listener, SharedPorts } from "./shared-ports.ts";
import { keepTickShape } from "./tick-shape.ts";

export interface ApiHandlers {
  readonly tcp: ApiHandler;
  /** Handler for the Unix socket, which only its owner may use. */
  readonly socket: ApiHandler;
  /** Handler for the agent's own requests, which have the rights of its DNS. */
  readonly own: ApiHandler;
  /** Request durations of all listeners. */
  readonly times: ResponseTimes;
  readonly onLimited: (client: string) => void;
}

/**
 * The socket requires no token, but one that is sent applies. On a server the socket also manages which nodes may join.
 * Requests that an agent forwards are authorized by its server.
 */
export function apiHandlers(
  options: ApiOptions,
  trust: TrustBackend | undefined,
  leave?: Leave,
): ApiHandlers {
  const { server, local } = options;
  const times = new ResponseTimes();
  const measured = { ...options, meters: [...(options.meters ?? []), () => [times.read()]] };
  const owned = {
    ...measured,
    rightsOf: rightsAtSocket(options),
    ...(local && leave && { local: { ...local, leave } }),
  };
  const api = lazyApi(measured);
  const tcp = withPage(api, options.clock);
  const socket = lazyApi(server && trust ? { ...owned, server: { ...server, trust } } : owned);
  return {
    times,
    onLimited: noteLimited(options.clock, "HTTP connections"),
    tcp: (request) =>
      request.target.startsWith("/v1/acl/bootstrap")
        ? import("./root-client.ts").then(async ({ isFromRoot }) =>
            tcp((await isFromRoot(request)) ? fromNode(request) : fromPort(request)),
          )
        : tcp(fromPort(request)),
    socket: (request) => socket(fromNode(request)),
    own: (request) => api(fromNode(request)),
  };
}

type ListenOptions = Pick<
  ServerOptions,
  "http" | "https" | "httpHosts" | "runDir" | "insecure" | "limits" | "log"
>;

export interface ListenAs {
  /** Accepted host names, in addition to the host's own and those of `httpHosts`. */
  readonly names: readonly string[];
  /** File names in `runDir`. */
  readonly sockets: readonly string[];
  /** True if systemd may keep the socket of `http` across a restart. */
  readonly mayBeKept?: boolean;
  readonly fabric: FabricIssuer | undefined;
  readonly further?: FurtherListener | undefined;
}

/** Further addresses for plain HTTP, which have their own rules for clients beyond loopback. */
export interface FurtherListener {
  readonly addresses: readonly HostPort[];
  /** Returns the handler that gives each request to one of these two, or refuses it. */
  guard(local: ApiHandler, remote: ApiHandler): ApiHandler;
  /** Calls `open` until it succeeds, and resolves after the first attempt. */
  keepOpening(address: HostPort, open: () => Promise<Listener>): Promise<Listener>;
}

/**
 * Starts the listeners. Without `httpHosts`, a listener that other hosts can reach accepts any host name: its names
 * cannot be known here, and its clients are trusted anyway.
 */
export async function listenHttp(
  { tcp: handle, socket: own, times, onLimited }: ApiHandlers,
  options: ListenOptions,
  { names, sockets, mayBeKept: keepsMain = false, fabric, further }: ListenAs,
  teardown: Teardown,
): Promise<void> {
  const { http, https, httpHosts, runDir, insecure, log } = options;
  const limits = options.limits?.http ?? {};
  requireLoopback("--http", http, insecure);
  keepTickShape();
  const certificate =
    https &&
    (await (await import("./https-certificate.ts")).openHttpsCertificate(https, fabric, options, teardown));
  for (const socket of sockets) {
    const local = await HttpServer.listen({
      handle: own,
      times,
      onLimited,
      limits,
      listen: { kind: "unix", path: join(runDir, socket) },
    });
    teardown.add("HTTP socket", () => local.close());
  }
  const guarded = guardHost(handle, [hostname(), ...names, ...(httpHosts ?? [])]);
  const handlerAt = ({ ip }: HostPort) => {
    if (httpHosts?.includes("any")) return handle;
    return httpHosts === undefined && !isLoopback(ip) ? guardPosts(handle) : guarded;
  };
  const ports = new SharedPorts({ runDir, clock: systemClock, log });
  teardown.add("HTTP and HTTPS", () => ports.close());
  const hasAgent = sockets.includes(apiSockets.agent);
  const listen = (address: HostPort, open: () => Promise<HttpServer>) =>
    hasAgent ? ports.take(address, open) : ports.borrow(address, open);
  const openPlain = (address: HostPort, mayBeKept: boolean) =>
    HttpServer.listen({
      handle: further?.addresses.includes(address)
        ? further.guard(handlerAt(http), handlerAt(address))
        : handlerAt(address),
      times,
      onLimited,
      limits,
      listen: { kind: "tcp", host: address.ip, port: address.port },
      mayBeKept,
    });
  // Linux does not let 0.0.0.0:8500 listen beside 127.0.0.1:8500.
  const main = further?.addresses.find((address) => covers(address, http)) ?? http;
  await listen(main, () => openPlain(main, keepsMain));
  for (const address of further?.addresses.filter((each) => each !== main) ?? []) {
    const listener = await further?.keepOpening(address, () => openPlain(address, false));
    teardown.add("plain HTTP", () => listener?.close());
  }
  if (!https || !certificate) return;
  await listen(https.listen, () =>
    HttpServer.listen({
      handle: handlerAt(https.listen),
      times,
      onLimited,
      limits,
      listen: { kind: "tcp", host: https.listen.ip, port: https.listen.port },
      tls: {
        certificate,
        demandsClientCertificate: https.clientCaFile !== undefined,
        onRefused: (address, why) => log.debug({ address, why }, "HTTPS: a handshake failed"),
      },
    }),
  );
}
