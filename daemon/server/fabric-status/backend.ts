/** The backend of the fabric's status. Its code is loaded with the first request, which many servers never get. */
import type { FabricStatus, FabricStatusBackend } from "../../../api/index.ts";
import type { Rights } from "../../../registry/index.ts";
import type { FabricObserver, FabricObserverOptions } from "./observer.ts";

export interface ServerFabricStatus extends FabricStatusBackend {
  readAs(rights: Rights): Promise<FabricStatus>;
}

export function fabricStatusBackend(options: FabricObserverOptions): ServerFabricStatus {
  let loading: Promise<FabricObserver> | undefined;
  const observer = () => {
    loading ??= import("./observer.ts").then((loaded) => new loaded.FabricObserver(options));
    return loading;
  };
  const readAs = async (rights: Rights) => (await observer()).read(rights);
  return {
    readAs,
    read: (call) => readAs(call.rights()),
    async forgetServer(nameOrAddress) {
      await options.watch.roster.forget(nameOrAddress);
      (await loading)?.invalidate();
    },
  };
}
