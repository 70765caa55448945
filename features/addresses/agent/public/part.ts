/** The part that announces public addresses. The part `service addresses` balances them. */
import { gauge } from "../../../../api/index.ts";
import { cidrContains, familyOf, type Ip } from "../../../../base/addr/index.ts";
import { serviceAddressesView } from "../../../../control/index.ts";
import {
  agentPart,
  connectionPart,
  dataplanePart,
  type FabricView,
  hostWatchLimits,
  registrationsPart,
} from "../../../../daemon/agent/index.ts";
import {
  announcedShare,
  publicAddressesRow,
  readServerReport,
  serversOwnRow,
} from "../../../../daemon/process/index.ts";
import type { HostUses } from "../../../../host/index.ts";
import { bgpPart } from "../../../bgp/agent/part.ts";
import { removeFloatingAddresses } from "../../kernel/public/index.ts";
import { type Offers, offersFile } from "./offers.ts";
import type { PublicEntry } from "./plan.ts";
import { PublicAddresses } from "./public-addresses.ts";

declare module "../../../../daemon/agent/index.ts" {
  interface AgentHooks {
    /**
     * Returns the owners of public addresses outside of the catalog that this node can serve now. Call `offersChanged` when
     * they are first known, and after each change. At most one part has this hook.
     */
    offers?(): Offers;
  }
}

export const publicAddressesPart = agentPart({
  name: "public addresses",
  needs: {
    connection: connectionPart,
    dataplane: dataplanePart,
    registrations: registrationsPart,
    bgp: bgpPart,
  },
  open(
    { options, startServer, kernel, clock, log, teardown, parts },
    { connection, dataplane, registrations, bgp },
  ) {
    const addresses = new PublicAddresses({
      kernel,
      clock,
      log,
      bgp,
      fabric: connection.fabric,
      services: connection.client.subscribe(serviceAddressesView),
      registrations: registrations.state,
      offersFile: offersFile(options.runDir),
      offers: () => parts.hooks.find((hooks) => hooks.offers)?.offers?.() ?? new Map(),
      onDesired: () => dataplane.apply(),
      onAnnounced: () => connection.reportChanged(),
    });
    teardown.add("public addresses", () => addresses.close());
    return {
      value: addresses,
      start: () => addresses.start(),
      desired: (state, node) => addresses.desired(state, node),
      hostUses: () => ({ publicTargets: publicTargets(addresses.entries.values(), dataplane.view) }),
      report() {
        const share = addresses.report();
        return share ? { [announcedShare]: share } : {};
      },
      status() {
        // Only a server knows whether another node announces an address. One in this process reports the row itself.
        const row = startServer
          ? undefined
          : readServerReport(connection.client.state.serverReport)?.publicAddresses;
        return serversOwnRow(publicAddressesRow, row);
      },
      metrics() {
        const share = addresses.report();
        const values = (["lan", "bgp"] as const).map((by) => ({
          value: share?.[by].length ?? 0,
          labels: { by },
        }));
        return [
          gauge("heddle.public_addresses.announced", "Public addresses that this node announces", values),
        ];
      },
    };
  },
  purge: ({ kernel, runDir }) => ({
    undo: (isDryRun) => removeFloatingAddresses(kernel, isDryRun),
    files: [offersFile(runDir)],
  }),
});

/**
 * The targets with which the checks of the host test whether outside clients reach a public address.
 * Returns one container and port of this node per public address that containers serve here.
 */
function publicTargets(
  entries: Iterable<PublicEntry>,
  view: FabricView,
): NonNullable<HostUses["publicTargets"]> {
  const isOfContainer = (ip: Ip) =>
    view.networks.values().some(({ pools }) => pools.some(({ cidr }) => cidrContains(cidr, ip)));
  return [...entries]
    .flatMap((entry) =>
      entry.kind === "service" && entry.local[0] ? [{ ...entry, first: entry.local[0] }] : [],
    )
    .slice(0, hostWatchLimits.publicTargetsMax)
    .flatMap(({ addresses, first }) =>
      addresses.flatMap((address) => {
        const ip = first.addresses.find((each) => familyOf(each) === familyOf(address));
        const port = first.ports[0]?.[1];
        return ip && port && isOfContainer(ip) ? [{ address, ip, port }] : [];
      }),
    );
}
