/** Starts the server: a list of parts. All authoritative state is in the store, so killing it loses nothing. */
import type { ApiOptions } from "../../api/index.ts";
import type { Cidr } from "../../base/addr/index.ts";
import { systemClock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { serverIssuer, serverNames } from "../process/http/fabric-issuer.ts";
import { apiHandlers, listenHttp } from "../process/http/listen-http.ts";
import { apiSockets, type ServerOptions } from "../process/options.ts";
import { Parts } from "../process/part.ts";
import { requestFailureLog } from "../process/request-failure-log.ts";
import { inStatusOrder } from "../process/status-order.ts";
import { startOrUnwind, type Teardown } from "../process/teardown.ts";
import { version } from "../process/version.ts";
import type { LocalServer } from "./local-server.ts";
import { apiPart, issuerPart } from "./parts/backends.ts";
import { controlPart } from "./parts/control.ts";
import { presencePart } from "./parts/duties.ts";
import { poolsPart, storePart } from "./parts/state.ts";
import { replicationPart } from "./replication/part.ts";
import { addressPart } from "./server-address.ts";
import { selfOf, serverIdentity } from "./server-identity.ts";
import type { ServerEvents, ServerPart } from "./server-part.ts";

/** Starts everything except the HTTP listeners, which `up` shares with its agent. */
export async function runServer(
  list: readonly ServerPart[],
  options: ServerOptions,
  teardown: Teardown,
  events: ServerEvents = {},
): Promise<LocalServer> {
  const { log, grpc } = options;
  const parts = await Parts.run(list, { ...events, options, clock: systemClock, log, teardown });
  const storage = parts.get(storePart);
  teardown.add("move of the store", () => storage.stopSharing());
  const api = parts.get(apiPart);
  const address = parts.get(addressPart);
  const { issuer, trust } = parts.get(issuerPart);
  return {
    api,
    trust,
    certificates: issuer,
    registry: api.registry,
    grpc,
    localAddress: parts.get(controlPart).localAddress,
    containerPools: parts.get(poolsPart).containerPools,
    moveStore: (target) => storage.moveTo(target),
    replication: parts.get(replicationPart),
    address,
    announce(identity) {
      const announce = () => parts.get(presencePart)({ ...identity, address: address.advertised });
      teardown.add(
        "changes of the address",
        address.onChange(() => detach("announce this server", announce())),
      );
      return announce();
    },
    status: () => parts.status(),
    metrics: () => parts.metrics(),
    localApi: Object.assign({}, ...parts.hooks.map(({ localApi }) => localApi)),
  };
}

export interface RunningServer {
  readonly containerPools: readonly Cidr[];
  readonly moveStore: LocalServer["moveStore"];
  stop(): Promise<void>;
}

/**
 * Starts `heddle server`. `onRolledBack` is called when the store was restored to an earlier state: this server stops
 * working, and the caller must start another one.
 * @throws DAEMON_INSECURE, and errors of parts that cannot start
 */
export function startServer(
  list: readonly ServerPart[],
  options: ServerOptions,
  onRolledBack?: ServerEvents["onRolledBack"],
): Promise<RunningServer> {
  return startOrUnwind(async (teardown) => {
    const server = await runServer(list, options, teardown, { onRolledBack });
    const identity = serverIdentity(options, server.address.ip);
    await server.announce(identity);
    const self = selfOf(options, identity);
    const startedAtMs = systemClock.wallMs();
    const api: ApiOptions = {
      self,
      clock: systemClock,
      consulNamespace: options.consulNamespace,
      server: server.api,
      followLog: options.log.follow,
      meters: [server.metrics],
      local: {
        leases: async () => [],
        purgePlan: async () => [],
        ...server.localApi,
        status: async () => ({
          mode: "server",
          version,
          node: self.node,
          datacenter: options.datacenter,
          startedAtMs,
          components: inStatusOrder(await server.status(), { hasServer: true }),
        }),
      },
      onWarning: (warning) => options.log.warn({}, warning),
      onError: requestFailureLog(options.log, systemClock),
    };
    const names = () => serverNames(options, server.address.publicIp);
    await listenHttp(
      apiHandlers(api, server.trust),
      options,
      {
        names: [self.node, ...names().names],
        sockets: [apiSockets.server],
        fabric: serverIssuer(server.certificates, names, systemClock),
      },
      teardown,
    );
    return {
      containerPools: server.containerPools,
      moveStore: server.moveStore,
      stop: () => teardown.stop(options.log),
    };
  });
}
