/** Finds all networks of a container by one of its addresses. Cost: one pass over the endpoints after each change. */
import type { Ip } from "../../base/addr/index.ts";
import type { EndpointService } from "./service.ts";

export function containerNetworks(
  endpoints: Pick<EndpointService, "list" | "onChange">,
): (ip: Ip) => readonly string[] | undefined {
  let table: Map<Ip, readonly string[]> | undefined;
  endpoints.onChange(() => {
    table = undefined;
  });
  const build = () => {
    const attached = endpoints.list().filter((endpoint) => endpoint.phase === "attached");
    // Docker gives each interface an ID of its own, so only the namespace shows which belong together.
    const containers = Map.groupBy(attached, ({ request: { form, containerId } }) =>
      form.kind === "handover" ? form.netns : containerId,
    );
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
