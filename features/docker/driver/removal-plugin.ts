/** Stands in for the driver of a stopped agent while a purge removes Docker networks. It confirms removals, and refuses all else. */
import { handshake, type PluginAnswer } from "./docker-plugin.ts";
import { PluginServer } from "./plugin-server.ts";

const removals =
  /^(?:NetworkDriver\.(?:RevokeExternalConnectivity|Leave|DeleteEndpoint|DeleteNetwork)|IpamDriver\.Release(?:Address|Pool))$/;

/** Answers on the sockets until `work` has ended. @throws DOCKER_SOCKET_IN_USE */
export async function withRemovalPlugin<T>(
  socketPaths: readonly string[],
  work: () => Promise<T>,
): Promise<T> {
  const servers: PluginServer[] = [];
  try {
    for (const socketPath of new Set(socketPaths))
      servers.push(await PluginServer.listen({ socketPath, answer }));
    return await work();
  } finally {
    await Promise.all(servers.map((server) => server.close()));
  }
}

async function answer(method: string): Promise<PluginAnswer> {
  if (Object.hasOwn(handshake, method))
    return { status: 200, body: handshake[method as keyof typeof handshake] };
  const text = "Heddle is being removed from this host";
  return { status: 200, body: removals.test(method) ? {} : { Err: text, Error: text } };
}
