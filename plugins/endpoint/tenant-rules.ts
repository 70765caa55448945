/**
 * Checks the attachments of tenants' containers, for all runtimes. The packet filter identifies a tenant by the source address,
 * so a further interface in another network would take a container past the operator's floor.
 */
import type { Ip } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { PublishedPort } from "../../overlay/index.ts";
import { type AttachRequest, type Endpoint, showEndpoint } from "./endpoint.ts";

export interface EndpointTenants {
  ofNetwork(network: string): string | undefined;
  /** Returns the tenant of an address of this node. */
  ofAddress(ip: Ip): string | undefined;
  /** @throws TENANT_QUOTA if the tenant may not publish so many ports on one node */
  assertPorts(action: string, tenant: string, needed: number): void;
}

/** @throws ENDPOINT_TENANT_CONFLICT */
export function assertOneTenant(
  request: AttachRequest,
  endpoints: readonly Endpoint[],
  tenants: Pick<EndpointTenants, "ofNetwork">,
): void {
  const { network, form, origin } = request;
  const tenant = tenants.ofNetwork(network);
  const refuse = (why: string) =>
    new FabricError("ENDPOINT_TENANT_CONFLICT", `attach ${showEndpoint(request)}: ${why}`, {
      details: { network },
    });
  if (tenant !== undefined && form.kind === "addresses" && origin.plugin !== "peer")
    throw refuse(
      `network "${network}" belongs to a tenant, and Heddle cannot filter the interface of another plugin; use "type": "heddle"`,
    );
  const container = containerOf(request);
  const other = endpoints.find(
    (each) =>
      each.phase !== "detaching" &&
      containerOf(each.request) === container &&
      tenants.ofNetwork(each.request.network) !== tenant,
  )?.request.network;
  if (other === undefined) return;
  const owned = (name: string) => {
    const owner = tenants.ofNetwork(name);
    return `network "${name}" of ${owner === undefined ? "the operator" : `tenant ${owner}`}`;
  };
  throw refuse(
    `a container in ${owned(other)} cannot join ${owned(network)}; use one of them; a container reaches a network with --policy shared without joining it`,
  );
}

/** Counts the ports of the host. One that is published for both address families counts once. */
export function countPorts(ports: readonly PublishedPort[]): number {
  return new Set(ports.map(({ protocol, hostIp, hostPort }) => `${protocol} ${hostIp} ${hostPort}`)).size;
}

/** Docker gives each interface an ID of its own, so only the namespace shows which belong together. */
export function containerOf({ form, containerId }: AttachRequest): string {
  return form.kind === "handover" ? form.netns : containerId;
}
