/** The parts with the server's state: the store, its copy in memory, and the address plan. */

import { statusRow } from "../../../api/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import { count } from "../../../base/text/index.ts";
import { isEphemeral } from "../../../control/index.ts";
import { ipamKeys, PoolAuthority } from "../../../ipam/index.ts";
import {
  liveKey,
  networksPrefix,
  Registry,
  RegistryWriter,
  serversPrefix,
  waitersMax,
} from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import { CheckLog } from "../../process/check-log.ts";
import { datacenterFault } from "../../process/datacenter-name.ts";
import { openDescriptorWatch } from "../../process/descriptor-watch.ts";
import { createDefaultNetwork } from "../default-network.ts";
import { nodeContact } from "../node-contact.ts";
import { replicationPart } from "../replication/part.ts";
import { NodeReports } from "../reports/node-reports.ts";
import { addressPart } from "../server-address.ts";
import { serverName } from "../server-identity.ts";
import { serverPart } from "../server-part.ts";
import { ServerStore } from "../server-store.ts";
import { chooseServiceRanges } from "../service-ranges.ts";

export const storePart = serverPart({
  name: "store",
  needs: { replication: replicationPart },
  async open(context, { replication }) {
    const storage = await replication.withQuorum(() => ServerStore.open(context, replication.location));
    context.teardown.add("store", () => storage.store.close());
    return { value: storage };
  },
});

export const descriptorsPart = serverPart({ name: "descriptors", open: openDescriptorWatch });

/** A fabric that has an invalid name already must still start, and reports it. @throws DAEMON_OPTION_INVALID */
async function assertMayFound(store: Store, datacenter: string): Promise<void> {
  const fault = datacenterFault(datacenter);
  if (!fault) return;
  for (const prefix of [networksPrefix, serversPrefix])
    if ((await store.range(prefix, { limit: 1, keysOnly: true })).items.length > 0) return;
  throw new FabricError("DAEMON_OPTION_INVALID", `found a fabric: ${fault.summary}`, { fix: fault.fix });
}

export const registryPart = serverPart({
  name: "registry",
  needs: { storage: storePart },
  async open({ options: { datacenter, limits }, clock, log, teardown }, { storage }) {
    const { store } = storage;
    await assertMayFound(store, datacenter);
    const shared = storage.shared || new Promise<void>((resolve) => storage.onShared(resolve));
    const ending = new AbortController();
    const registry = await Registry.open({
      store,
      clock,
      datacenter,
      shared,
      signal: ending.signal,
      ...limits?.registry,
    });
    teardown.add("registry", () => ending.abort());
    const waitersLimit = limits?.registry?.waitersMax ?? waitersMax;
    const checkLog = new CheckLog(log, clock);
    teardown.add("log of checks", () => checkLog.close());
    const onCheckWritten = checkLog.note.bind(checkLog);
    return {
      value: {
        registry,
        writer: new RegistryWriter({
          store,
          registry,
          clock,
          onCheckWritten,
          ...limits?.registry,
        }),
      },
      status: (reason) => {
        const { nodes, checks, keys, damaged, waiters } = registry.status();
        const problems: Problem[] =
          damaged > 0 ? [{ code: "store-damaged", facts: { records: damaged } }] : [];
        if (waiters >= waitersLimit)
          problems.push({ code: "watchers-refused", facts: { kind: "server", max: waitersLimit } });
        if (reason === "report" && problems.length === 0) return [];
        // As `service ls` and `check ls` show them: without internal records, with the liveness of nodes.
        const services = registry.serviceNames().size;
        const livenessChecks = registry.nodes().filter(({ fabric }) => fabric).length;
        return [
          statusRow("registry", problems, {
            ok: `${count(nodes, "node")}, ${count(services, "service")}, ${count(checks + livenessChecks, "check")}, ${count(keys, "key")}`,
            details: { revision: registry.index, waiters, damaged },
          }),
        ];
      },
    };
  },
});

export const nodeReportsPart = serverPart({
  name: "node reports",
  needs: { storage: storePart, catalog: registryPart },
  async open({ clock, teardown }, { storage, catalog: { registry } }) {
    const reports = await NodeReports.open({ store: storage.sharedStore, registry, clock });
    teardown.add("node reports", () => reports.close());
    storage.onShared(() => reports.storeIn(storage.store));
    return { value: reports };
  },
});

export const poolsPart = serverPart({
  name: "pools",
  needs: { address: addressPart, storage: storePart, catalog: registryPart },
  async open({ options, clock, log, parts }, { address, storage: { store }, catalog: { registry } }) {
    const { revision: startRevision } = await store.range(ipamKeys.recovery);
    const pools = new PoolAuthority(store, clock, {
      startRevision,
      ...options.limits?.ipam,
      liveKeyOf: liveKey,
      isEphemeral: (node) => isEphemeral(store, node),
      contact: () => nodeContact(registry, { name: options.node ?? serverName(), address: address.ip }),
      askForEmptyBlocks: async (request) => {
        await Promise.all(parts.hooks.flatMap((hooks) => hooks.askForEmptyBlocks?.(request) ?? []));
      },
    });
    const { defaultPool: desired, serviceRanges } = options;
    const reserved = options.podNetwork?.pools ?? [];
    const containerPools = await createDefaultNetwork({
      store,
      pools,
      log,
      reserved,
      ...(desired && { desired }),
    });
    // An invalid option ends the start.
    if (serviceRanges)
      await chooseServiceRanges({
        pools,
        current: registry.serviceRanges,
        desired: serviceRanges,
        publicRanges: options.publicRanges ?? registry.publicAddresses.ranges,
      });
    return { value: { pools, containerPools, startRevision } };
  },
});
