/**
 * The part that keeps the services of containers as the previous release has registered them, until the upgrade is finished.
 * The node reports the containers that will change then, and its clients without a token, because no server sees the
 * requests that an agent answers itself. From the finish on, clients beyond loopback no longer get the agent's default token.
 */
import { type ApiHandler, type ApiRequest, loadOpenAccess } from "../../../api/index.ts";
import { agentPart, connectionPart, dataplanePart, loadDefaultToken } from "../../../daemon/agent/index.ts";
import { openBorrowersShare, openReadersShare, openServicesShare } from "../shares.ts";

/** Maximum number of names per cause in the node's report. */
const namesMax = 20;

/** The registrar of an engine's services. */
interface Follower {
  replan(): void;
  /** Returns the names of the containers whose requests end with the finish, by cause. */
  ignoredRequests(): Readonly<Record<"variables" | "images" | "checks", readonly string[]>>;
}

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
    const guard = (options.https || options.insecure) && !options.sharesToken && (await loadDefaultToken());
    const borrowers = new Set<string>();
    const guarded = (request: ApiRequest) => {
      const own = guard && options.aclToken?.current ? guard.withoutDefaultToken(request) : request;
      if (own === request || !isOpen()) return own;
      if (borrowers.size < namesMax) borrowers.add(request.remote ?? "");
      return request;
    };
    return {
      value,
      aroundApi(inner: ApiHandler): ApiHandler {
        const handle = watcher?.withOpenAccess(inner, access, true) ?? inner;
        return guard ? (request) => handle(guarded(request)) : handle;
      },
      report() {
        const all = isOpen() ? registrars.map((registrar) => registrar.ignoredRequests()) : [];
        const variables = all.flatMap((each) => each.variables).slice(0, namesMax);
        const images = all.flatMap((each) => each.images).slice(0, namesMax);
        const checks = all.flatMap((each) => each.checks).slice(0, namesMax);
        const services = { variables, images, checks };
        return {
          ...(Object.values(services).flat().length > 0 && { [openServicesShare]: services }),
          ...(isOpen() && readers.size > 0 && { [openReadersShare]: [...readers] }),
          ...(isOpen() && guard && options.aclToken?.current && { [openBorrowersShare]: [...borrowers] }),
        };
      },
    };
  },
});
