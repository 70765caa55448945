/** The networks and tenants of the fabric for DNS. Blocks and nodes change often, and must not empty the cache of responses. */
import { Listeners } from "../../../base/listeners/index.ts";
import { type Tenancy, tenantsPrefix } from "../../../base/tenancy/index.ts";
import type { ViewHandle } from "../../../control/index.ts";
import type { FabricNetworks } from "../../../dns/index.ts";
import { ipamKeys } from "../../../ipam/index.ts";
import { NetworkReach } from "../../../registry/index.ts";
import type { FabricView } from "../dataplane/fabric-view.ts";

export function followNetworks(
  fabric: Pick<ViewHandle, "onChange">,
  view: () => Pick<FabricView, "networks" | "tenancy">,
): FabricNetworks & { close(): void } {
  const listeners = new Listeners();
  let reach: NetworkReach | undefined;
  let tenancy: Tenancy | undefined;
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
      tenancy ??= view().tenancy;
      return tenancy;
    },
    onChange: (listener) => listeners.add(listener),
    close,
  };
}
