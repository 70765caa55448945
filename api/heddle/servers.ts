/** `/v1/heddle/servers`: the servers, their parts in the store, and their removal. */
import * as z from "zod";
import { FabricError } from "../../base/errors/index.ts";
import { empty } from "../http/request.ts";
import { json } from "../http/route.ts";
import { type Operation, operation } from "./operation.ts";

/** A server creates it with its routes, on the first request. */
function listShape() {
  const server = z.strictObject({
    id: z.string(),
    name: z.string(),
    address: z.string().describe("`HOST:PORT`; only the host for a member of etcd whose server is unknown."),
    state: z.enum(["present", "missing", "unobserved"]),
    version: z.string().exactOptional(),
    role: z
      .enum(["voter", "learner", "none"])
      .describe("A learner has a copy of the store, but no vote. A server with `none` keeps no copy."),
    isLeader: z.boolean(),
    etcd: z
      .strictObject({
        address: z.string(),
        state: z.enum(["answering", "leaderless", "silent", "foreign"]),
        version: z.string().exactOptional(),
        databaseBytes: z.int().exactOptional(),
      })
      .exactOptional()
      .describe("The server's member of the etcd that Heddle runs."),
  });
  return z.strictObject({
    store: z
      .enum(["embedded", "replicated", "external"])
      .describe("`replicated`: an etcd that the servers run. `external`: the operator's etcd or Consul."),
    hasQuorum: z.boolean(),
    lossesSurvived: z.int().describe("Number of further servers, whichever they are, that may fail."),
    intended: z
      .int()
      .exactOptional()
      .describe("Number of servers that the fabric is meant to have; absent with an `external` store."),
    servers: z.array(server),
    templates: z
      .array(
        z.strictObject({
          token: z.string().describe("ID of the token."),
          tenant: z.string().exactOptional(),
          servers: z
            .array(z.string())
            .exactOptional()
            .describe("IDs of the servers in its join line; absent if that line is unknown."),
        }),
      )
      .exactOptional()
      .describe(
        "The valid ephemeral tokens, except those with the operator's own addresses; absent if there is none.",
      ),
    problems: z
      .array(z.string())
      .describe("Those of the replicated store and of the number of servers, each with its fix."),
  });
}

export type ServerList = z.output<ReturnType<typeof listShape>>;

export interface ClusterBackend {
  /** Asks the members of the store now. */
  list(): Promise<ServerList>;
  /** Returns the list of the last seconds; undefined unless the store is replicated. */
  recent(): ServerList | undefined;
  /** @throws DAEMON_SERVER_NOT_FOUND, DAEMON_SERVER_RUNNING, ETCD_CHANGE_REFUSED */
  forget(nameOrAddress: string): Promise<void>;
  /** Sets the intended number of servers. @throws ETCD_CHANGE_REFUSED */
  expect(count: number): Promise<void>;
  /** Gives the responding server's member of etcd its public address. @throws ETCD_CHANGE_REFUSED */
  move(): Promise<void>;
  /** Removes the responding server. @throws ETCD_CHANGE_REFUSED */
  leave(): Promise<void>;
}

export function serverOperations(backend: ClusterBackend, isOwnSocket: boolean): readonly Operation[] {
  const done = { 204: { description: "Done." } };
  const assertOwnSocket = (action: string) => {
    if (isOwnSocket) return;
    throw new FabricError(
      "API_SOCKET_ONLY",
      `${action}: only a server's local socket allows this; run the command as root on that server`,
    );
  };
  return [
    operation({
      id: "listServers",
      needs: "operator:read",
      // It must describe the loss of the quorum.
      isLocal: true,
      method: "GET",
      path: "/v1/heddle/servers",
      summary: "Lists the servers with their roles in the store, and says how many may fail.",
      answers: { 200: { description: "The servers, also without a quorum.", schema: listShape() } },
      handle: async (call) => json(call, await backend.list()),
    }),
    operation({
      id: "forgetServer",
      needs: "operator:write",
      method: "DELETE",
      path: "/v1/heddle/servers/{name}",
      summary: "Stops expecting a server that no longer runs, and removes its member of etcd.",
      argument: { description: "Name, `HOST:PORT` or id of the server." },
      answers: done,
      async handle({ rest }) {
        await backend.forget(rest);
        return empty(204);
      },
    }),
    operation({
      id: "expectServers",
      needs: "operator:write",
      method: "PUT",
      path: "/v1/heddle/intended-servers",
      summary: "Sets the number of servers that the fabric is meant to have.",
      body: z.strictObject({ count: z.int() }),
      answers: done,
      async handle(_, { body }) {
        await backend.expect(body.count);
        return empty(204);
      },
    }),
    operation({
      id: "moveServer",
      needs: "operator:write",
      isLocal: true,
      method: "POST",
      path: "/v1/heddle/server/move",
      summary:
        "Moves the responding server's member of etcd to its public address. Only on a server's local socket.",
      answers: done,
      async handle() {
        assertOwnSocket("move this server");
        await backend.move();
        return empty(204);
      },
    }),
    operation({
      id: "leaveServers",
      needs: "operator:write",
      // A server that was removed may have no store.
      isLocal: true,
      method: "POST",
      path: "/v1/heddle/server/leave",
      summary:
        "Removes the responding server from the servers and from etcd. Only on a server's local socket.",
      answers: done,
      async handle() {
        assertOwnSocket("leave the servers");
        await backend.leave();
        return empty(204);
      },
    }),
  ];
}
