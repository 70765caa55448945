/** Finds all networks of a container by one of its addresses. Cost: one pass over the endpoints after each change. */
import type { Ip } from "../../base/addr/index.ts";
import type { EndpointService } from "./service.ts";
import { containerOf } from "./tenant-rules.ts";

export function containerNetworks(
  endpoints: Pick<EndpointService, "list" | "onChange">,
): (ip: Ip) => readonly string[] | undefined {
  let table: Map<Ip, readonly string[]> | undefined;
  endpoints.onChange(() => {
    table = undefined;
  });
  const build = () => {
    const attached = endpoints.list().filter((endpoint) => endpoint.phase === "attached");
    const containers = Map.groupBy(attached, ({ request }) => containerOf(request));
    return new Map(
      containers.values().flatMap((own) => {
        const networks = [...new Set(own.map(({ request }) => request.network))];
        return own.flatMap(({ addresses }) => addresses.map(({ ip }) => [ip, networks] as const));
      }),
    );
  };
  return (ip) => {
    table ??= build();
    return table.get(ip);
  };
}
