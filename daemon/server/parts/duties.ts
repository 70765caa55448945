/** The parts that work for the group of servers: the tasks of one elected server, and the list of all servers. */
import { previousCapabilities } from "../../../control/index.ts";
import { consulServerPort, ServerPresence } from "../../../registry/index.ts";
import { version } from "../../process/version.ts";
import { addressPart } from "../server-address.ts";
import type { ServerIdentity } from "../server-identity.ts";
import { serverPart } from "../server-part.ts";
import { runSingletons, type Singletons } from "../singletons.ts";
import { controlPart } from "./control.ts";
import { settingsPart } from "./settings.ts";
import { poolsPart, registryPart, storePart } from "./state.ts";

export const singletonsPart = serverPart({
  name: "singletons",
  needs: { storage: storePart, catalog: registryPart, plan: poolsPart, sessions: controlPart },
  open({ options: { serviceRanges }, clock, log, teardown }, { storage, catalog, plan, sessions }) {
    let singletons: Singletons | undefined;
    const run = () =>
      runSingletons({
        store: storage.store,
        shared: storage.shared,
        registry: catalog.registry,
        pools: plan.pools,
        name: sessions.name,
        clock,
        log,
        ...(serviceRanges && { serviceRanges }),
      });
    return {
      value: {
        get working() {
          return singletons?.working ?? false;
        },
      },
      // A server that cannot listen must not mark nodes as failed.
      start: () => {
        teardown.add("singletons", storage.restartWhenShared(() => (singletons = run())).close);
      },
    };
  },
});

/** Its value lists this server in the service `consul` until it stops. */
export const presencePart = serverPart({
  name: "presence",
  needs: {
    address: addressPart,
    storage: storePart,
    catalog: registryPart,
    sessions: controlPart,
    settings: settingsPart,
  },
  open(
    { options: { grpc, grpcAdvertise: advertised, datacenter }, clock, log, teardown },
    { address, storage, catalog, sessions, settings },
  ) {
    const presence = new ServerPresence({
      store: storage.store,
      shared: storage.shared,
      registry: catalog.registry,
      pulse: sessions.pulse,
      clock,
      onFailure: (error) => log.warn({ error }, "list this server in the service consul; retrying"),
    });
    teardown.add("presence", () => presence.close());
    storage.onShared(() => presence.share());
    const port = grpc?.port ?? consulServerPort;
    const announce = async (identity: ServerIdentity) => {
      const { publicIp } = address;
      const self = {
        ...identity,
        port,
        ...(advertised && { advertised }),
        ...(publicIp && { publicIp }),
        ...(address.others.length > 0 && { otherIps: address.others }),
        datacenter,
        version,
        capabilities: previousCapabilities,
        startedAtMs: clock.wallMs(),
      };
      await presence.announce(self);
      await settings.join(self);
    };
    return { value: announce, delist: () => presence.close() };
  },
});
