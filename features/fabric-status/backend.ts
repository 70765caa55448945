/** The backend of the fabric's status. Its code is loaded with the first request, which many servers never get. */
import type { FabricStatusBackend } from "../../api/index.ts";
import type { FabricObserver, FabricObserverOptions } from "./observer.ts";

export function fabricStatusBackend(
  options: FabricObserverOptions,
): FabricStatusBackend & { invalidate(): void } {
  let loading: Promise<FabricObserver> | undefined;
  const observer = () => {
    loading ??= import("./observer.ts").then((loaded) => new loaded.FabricObserver(options));
    return loading;
  };
  return {
    read: async (rights) => (await observer()).read(rights),
    invalidate: () =>
      void loading?.then(
        (loaded) => loaded.invalidate(),
        () => undefined,
      ),
  };
}
