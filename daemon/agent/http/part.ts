/** The part that serves the HTTP API, with the status and the metrics of all parts. `heddle up` adds its server's. */
import { join } from "node:path";
import type { ApiHandler, ApiOptions, LocalBackend } from "../../../api/index.ts";
import { controlClientLimits, joinNames, namesOfNode, ownNodeAddress } from "../../../control/index.ts";
import type { HostPort } from "../../process/host-port.ts";
import { serverIssuer, serverNames } from "../../process/http/fabric-issuer.ts";
import { forwardTo, sharingCalls } from "../../process/http/forwarding.ts";
import { apiHandlers, listenHttp } from "../../process/http/listen-http.ts";
import { apiSockets, controlSocket } from "../../process/options.ts";
import { requestFailureLog } from "../../process/request-failure-log.ts";
import { limitedClientsRows } from "../../process/status/limited-clients.ts";
import { inStatusOrder } from "../../process/status-order.ts";
import { startOrUnwind, type Teardown } from "../../process/teardown.ts";
import { version } from "../../process/version.ts";
import { agentPart } from "../agent-part.ts";
import { agentIssuer, followingAddress } from "../connection/certificate-issuer.ts";
import { connectionPart } from "../connection/part.ts";
import { ownServerPart, rightsPart } from "../connection/rights-part.ts";
import { seenByServer } from "../connection/server-connection.ts";
import { containerNamesPart } from "../containers/part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { dnsPart } from "../dns/part.ts";
import { leavePart } from "../leave/part.ts";
import { nodePart, underlayPart } from "../node/part.ts";
import { confirmedRegistrations } from "../registrations/confirmed-registrations.ts";
import { registrationsPart } from "../registrations/part.ts";
import { statusPart } from "../status/part.ts";
import { tenantServicesPart } from "../tenants/part.ts";

export const httpPart = agentPart({
  name: "http",
  needs: {
    node: nodePart,
    underlay: underlayPart,
    registrations: registrationsPart,
    connection: connectionPart,
    dataplane: dataplanePart,
    containers: containerNamesPart,
    leave: leavePart,
    rights: rightsPart,
    status: statusPart,
    dns: dnsPart,
    server: ownServerPart,
    tenants: tenantServicesPart,
  },
  async open(
    context,
    {
      node,
      underlay,
      registrations,
      connection,
      dataplane,
      containers,
      leave,
      rights,
      status,
      dns,
      server,
      tenants,
    },
  ) {
    const { options, clock, log, teardown, parts } = context;
    const { datacenter } = options;
    const { client, trust, identityDirectory: directory } = connection;
    const startedAtMs = clock.wallMs();
    const hasServer = server !== undefined;
    const ownToken = () => rights.aclToken.current;
    const ofFeatures: Partial<LocalBackend> = Object.assign({}, ...parts.earlier("localApi"));
    const api: ApiOptions = {
      self: {
        node: node.name,
        id: node.id,
        get address() {
          return underlay.addresses[0];
        },
        datacenter,
        version,
        server: hasServer,
        meta: options.nodeMeta,
        dns: options.dns,
      },
      clock,
      consulNamespace: options.consulNamespace,
      agent: seenByServer(confirmedRegistrations(registrations, client, clock), client, clock),
      agentTokens: rights.tokens.backend(rights.own),
      rightsOf: rights.ofRequest,
      awaitsTokens: () => parts.hooks.some((hooks) => hooks.awaitsRights?.()),
      tenants: () => dataplane.view.tenants,
      tenancy: () => dataplane.view.tenancy,
      containers: tenants.containers,
      meters: [() => parts.metrics(), () => server?.metrics() ?? []],
      ...(server
        ? { server: server.api }
        : {
            forward: sharingCalls(
              connection.failover.around(forwardTo(client, ownToken)),
              controlClientLimits,
              clock,
            ),
            indexFloor: () => Number(client.welcome?.revision ?? 0),
            ownToken,
            fabricStatus: status.fabricStatus,
          }),
      local: {
        leases: async () => containers.leases(),
        explain: (question) => dns.explain(question),
        ...ofFeatures,
        purgePlan: async () => (await dataplane.reconciler.dryPurge()).words,
        status: async () => {
          const rows = [...((await server?.status()) ?? []), ...(await parts.status())];
          const components = inStatusOrder(rows, { hasServer });
          return {
            mode: server ? "up" : "agent",
            version,
            node: node.name,
            datacenter,
            startedAtMs,
            components,
          };
        },
      },
      followLog: log.follow,
      onWarning: (warning) => log.warn({}, warning),
      onError: requestFailureLog(log, clock),
    };
    const handlers = apiHandlers(api, server?.trust, leave);
    const names = () => {
      const ofNode = namesOfNode(node.name, datacenter, underlay.addresses, options.dnsDomains);
      return server ? joinNames(ofNode, serverNames(options, server.address.publicIp)) : ofNode;
    };
    const issuer = server
      ? serverIssuer(server.certificates, names, clock)
      : agentIssuer(trust, options.servers, {
          directory,
          mustName: [...underlay.addresses, ownNodeAddress],
          client,
          clock,
        });
    const fabric = issuer && followingAddress(issuer, underlay, client);
    const sockets = server ? Object.values(apiSockets) : [apiSockets.agent];
    const wrappers = parts.earlier("aroundApi");
    const around = (handle: ApiHandler) => wrappers.reduce((inner, wrap) => wrap(inner), handle);
    const listen = async (
      addressFor: (listener: HostPort) => HostPort,
      files: readonly string[],
      own: Teardown,
    ) => {
      const { http, https, plainHttp } = options;
      const further =
        plainHttp &&
        new (await import("./plain-http.ts")).PlainHttp(
          plainHttp.map(addressFor),
          rights.ofRequest,
          clock,
          server?.api,
          options.sharesToken,
        );
      await listenHttp(
        { ...handlers, tcp: around(handlers.tcp) },
        {
          ...options,
          http: addressFor(http),
          ...(https && { https: { ...https, listen: addressFor(https.listen) } }),
        },
        { names: names().names, sockets: files, mayBeKept: true, fabric, further },
        own,
      );
      return further;
    };
    let further = await listen((address) => address, sockets, teardown);
    return {
      api: handlers.own,
      listenAlso: (addressFor) =>
        startOrUnwind(async (own) => {
          further = await listen(addressFor, [], own);
          teardown.add("further listeners", () => own.stop(log));
        }),
      status: async () => [
        ...(further ? [await further.status()] : []),
        ...(await limitedClientsRows(clock, rights.ofRequest)),
      ],
    };
  },
  // With the sockets of a server on this host, which has no purge of its own.
  purge: ({ runDir }) => ({
    files: [...Object.values(apiSockets), controlSocket].map((name) => join(runDir, name)),
  }),
});
