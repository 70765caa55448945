/**
 * The part that keeps the services of containers as the previous release has registered them, until the upgrade is finished.
 * The node reports the containers that will change then, and its clients without a token, because no server sees the
 * requests that an agent answers itself.
 */
import { type ApiHandler, loadOpenAccess } from "../../../api/index.ts";
import { agentPart, connectionPart, dataplanePart } from "../../../daemon/agent/index.ts";
import type { Registrar } from "../../../plugins/index.ts";
import { openReadersShare, openServicesShare } from "../shares.ts";

/** Maximum number of names per cause in the node's report. */
const namesMax = 20;

type Follower = Pick<Registrar, "replan" | "ignoredRequests">;

export interface OpenServices {
  isOpen(): boolean;
  add(registrar: Follower): void;
}

export const openServicesPart = agentPart({
  name: "services of images",
  needs: { connection: connectionPart, dataplane: dataplanePart },
  async open({ options, teardown, startServer }, { connection: { fabric }, dataplane }) {
    const registrars: Follower[] = [];
    // An upgraded node has its cached view from the start, so only a new one lacks it.
    const isOpen = () => fabric.ready && !dataplane.view.isRaised;
    let wasOpen = isOpen();
    const stopFollowing = fabric.onChange(() => {
      if (wasOpen === isOpen()) return;
      wasOpen = !wasOpen;
      for (const registrar of registrars) registrar.replan();
    });
    teardown.add("services of images", stopFollowing);
    const value: OpenServices = { isOpen, add: (registrar) => registrars.push(registrar) };
    const watcher = isOpen() && !startServer ? await loadOpenAccess() : undefined;
    const readers = new Set<string>();
    const access = {
      get isOpen() {
        return isOpen();
      },
      note(_use: unknown, client: string) {
        if (readers.size < namesMax && !options.aclToken?.current) readers.add(client);
      },
    };
    return {
      value,
      aroundApi: (handle: ApiHandler) => watcher?.withOpenAccess(handle, access, true) ?? handle,
      report() {
        const all = isOpen() ? registrars.map((registrar) => registrar.ignoredRequests()) : [];
        const variables = all.flatMap((each) => each.variables).slice(0, namesMax);
        const images = all.flatMap((each) => each.images).slice(0, namesMax);
        return {
          ...(variables.length + images.length > 0 && { [openServicesShare]: { variables, images } }),
          ...(isOpen() && readers.size > 0 && { [openReadersShare]: [...readers] }),
        };
      },
    };
  },
});
