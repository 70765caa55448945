/** The part that keeps a Docker network for each network with the setting `docker` or `swarm`. A fabric without one loads nothing more. */

import { tenantOfNetwork } from "../../../base/tenancy/index.ts";
import {
  agentPart,
  connectionPart,
  dataplanePart,
  journalPart,
  nodePart,
} from "../../../daemon/agent/index.ts";
import { isLeftOver } from "../../../plugins/index.ts";
import { recordedMark } from "../driver/recorded-mark.ts";
import { enginePart } from "../engine-part.ts";
import { dockerDriverPart, registrarPart } from "../part.ts";
import type { ManagedNetworks } from "./managed-networks.ts";
import { readManaged } from "./record.ts";

export const managedNetworksPart = agentPart({
  name: "docker networks",
  needs: {
    node: nodePart,
    journal: journalPart,
    engine: enginePart,
    connection: connectionPart,
    dataplane: dataplanePart,
    driver: dockerDriverPart,
    registrar: registrarPart,
  },
  open({ clock, log, teardown }, { node, journal, engine, connection, dataplane, driver, registrar }) {
    if (!engine) return {};
    const { client, fabric } = connection;
    const self = () => dataplane.view.nodes.get(node.name)?.fabric;
    /** The machine of a tenant gets addresses only in that tenant's networks. */
    const networks = () => {
      const own = self();
      const all = own ? [...dataplane.view.networks.values()] : [];
      return all.filter(
        (each) => (each.docker || each.swarm) && (!own?.tenant || tenantOfNetwork(each) === own.tenant),
      );
    };
    let managed: ManagedNetworks | undefined;
    let loading: Promise<void> | undefined;
    const load = async () => {
      const { SwarmNode } = await import("../swarm/swarm-node.ts");
      const nodes = () => [...dataplane.view.nodes.values()].filter(({ name }) => name !== node.name);
      managed = new (await import("./managed-networks.ts")).ManagedNetworks({
        engine,
        swarm: new SwarmNode({ engine, nodes, ask: connection.ask, clock }),
        journal,
        clock,
        log,
        networks,
        hasIpv6: dataplane.reconciler.status.hasIpv6,
        isCurrent: () =>
          fabric.confirmed &&
          client.state.connected &&
          !client.viewsBehind()() &&
          self() !== undefined &&
          dataplane.ipam.fenceStatus().kind === "open",
        isConnected: registrar.isConnected,
        fabricNetworkOf(id) {
          const record = driver.records.networks.get(id);
          if (!record) return undefined;
          const current = dataplane.view.networks.get(record.network);
          return isLeftOver(recordedMark(driver.records, record, current), current) ? "" : record.network;
        },
      });
      managed.noteView();
    };
    const follow = (hasLeftovers = false) => {
      if (managed) managed.noteView();
      else if (hasLeftovers || networks().length > 0)
        loading ??= load().catch((error: unknown) => log.error({ error }, "docker: manage the networks"));
    };
    return {
      async serve() {
        teardown.add("Docker networks", () => loading?.then(() => managed?.close()));
        teardown.add(
          "changes of Docker networks",
          fabric.onChange(() => follow()),
        );
        teardown.add(
          "events of Docker networks",
          registrar.changes.add((change) => managed?.noteEngine(change)),
        );
        follow((await readManaged(journal)) !== undefined);
      },
      answers: {
        "swarm-networks": async (json) =>
          (await import("../swarm/questions.ts")).answerSwarmNetworks(engine, json),
      },
      pending: () => loading?.then(() => managed?.pending()),
      tenantProblems: (owners) => managed?.tenantProblems(owners) ?? [],
      status: async () => {
        await loading;
        return managed?.rows() ?? [];
      },
    };
  },
  async purge(context) {
    // A dry run beside the agent cannot read the journal.
    const record = context.journal && (await readManaged(context.journal));
    return record || context.kernelSteps ? (await import("./purge.ts")).purgeNetworks(context, record) : {};
  },
});
