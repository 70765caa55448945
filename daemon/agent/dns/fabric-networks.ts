/** The networks of the fabric for DNS. Blocks and nodes change often, and must not empty the cache of responses. */
import { Listeners } from "../../../base/listeners/index.ts";
import type { ViewHandle } from "../../../control/index.ts";
import type { FabricNetworks } from "../../../dns/index.ts";
import { ipamKeys } from "../../../ipam/index.ts";
import { NetworkReach } from "../../../registry/index.ts";
import type { FabricView } from "../dataplane/fabric-view.ts";

export function followNetworks(
  fabric: Pick<ViewHandle, "onChange">,
  view: () => Pick<FabricView, "networks">,
): FabricNetworks & { close(): void } {
  const listeners = new Listeners();
  let reach: NetworkReach | undefined;
  const close = fabric.onChange(({ puts, deletes }) => {
    if (![...puts.keys(), ...deletes].some((key) => key.startsWith(ipamKeys.networks))) return;
    reach = undefined;
    listeners.notify();
  });
  return {
    reach() {
      reach ??= new NetworkReach(view().networks.values());
      return reach;
    },
    onChange: (listener) => listeners.add(listener),
    close,
  };
}
