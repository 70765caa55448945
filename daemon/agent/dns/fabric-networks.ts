/** The networks and tenants of the fabric for DNS. Blocks and nodes change often, and must not empty the cache of responses. */
import { Listeners } from "../../../base/listeners/index.ts";
import type { ViewHandle } from "../../../control/index.ts";
import type { FabricNetworks, TenantsForDns } from "../../../dns/index.ts";
import { ipamKeys } from "../../../ipam/index.ts";
import { tenantOfNetwork } from "../../../policy/index.ts";
import { NetworkReach, tenantsPrefix } from "../../../registry/index.ts";
import type { FabricView } from "../dataplane/fabric-view.ts";

export function followNetworks(
  fabric: Pick<ViewHandle, "onChange">,
  view: () => Pick<FabricView, "networks" | "tenants">,
): FabricNetworks & { close(): void } {
  const listeners = new Listeners();
  let reach: NetworkReach | undefined;
  let tenancy: TenantsForDns | undefined;
  const close = fabric.onChange(({ puts, deletes }) => {
    const matters = (key: string) => key.startsWith(ipamKeys.networks) || key.startsWith(tenantsPrefix);
    if (![...puts.keys(), ...deletes].some(matters)) return;
    reach = undefined;
    tenancy = undefined;
    listeners.notify();
  });
  return {
    reach() {
      reach ??= new NetworkReach(view().networks.values());
      return reach;
    },
    tenancy() {
      tenancy ??= {
        tenants: view().tenants,
        networks: [...view().networks.values()].flatMap((network) => {
          const tenant = tenantOfNetwork(network);
          return tenant === undefined
            ? []
            : { tenant, name: network.name, pools: network.pools.map(({ cidr }) => cidr) };
        }),
      };
      return tenancy;
    },
    onChange: (listener) => listeners.add(listener),
    close,
  };
}
