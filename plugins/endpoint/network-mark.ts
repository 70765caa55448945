/**
 * Keeps the stopped containers of one owner out of the next network of the same name. Heddle does not see a stopped container,
 * and a network of Docker or podman finds Heddle's by its name. So each of them has the mark of the network that it was made for.
 * A runtime removes a network only together with its containers. For a CNI list, the agent keeps the mark. Pure.
 */
import { FabricError } from "../../base/errors/index.ts";
import { type OwnedNetwork, tenantOfNetwork } from "../../base/tenancy/index.ts";
import { shellWord } from "../../base/text/index.ts";

/** `TENANT/TIME`, without a tenant for the operator. The time also stays when a lost tenant is added again. */
export function markOf(network: OwnedNetwork): string {
  return `${tenantOfNetwork(network) ?? ""}/${network.createdAtMs ?? 0}`;
}

/** The operator's networks may replace each other. A runtime's network of 0.9.0 has no mark. */
export function isLeftOver(mark: string | undefined, network: OwnedNetwork | undefined): boolean {
  if (mark === undefined || !network || mark === markOf(network)) return false;
  return !mark.startsWith("/") || tenantOfNetwork(network) !== undefined;
}

/** @param name is what the runtime's command takes */
export function leftOverRefusal(runtime: "docker" | "podman", name: string, network: string): FabricError {
  const again = runtime === "docker" ? "unless the agent does" : "with the same options";
  return new FabricError(
    "ENDPOINT_TENANT_CONFLICT",
    `attach a container: the ${runtime} network ${name} was made for an earlier network "${network}", which may have had another owner`,
    {
      fix: `remove its containers, run \`${shellWord(runtime)} network rm ${shellWord(name)}\`, and create it again ${again}`,
    },
  );
}
