/**
 * The part for the names and settings of Swarm's services. A fabric without a network for Swarm loads nothing more.
 * It begins with the finish of an upgrade, because the previous release reads none of its records.
 */
import { problemRows } from "../../../api/index.ts";
import { Listeners } from "../../../base/listeners/index.ts";
import type { Problem } from "../../../base/problems/index.ts";
import {
  agentPart,
  connectionPart,
  dataplanePart,
  journalPart,
  nodePart,
} from "../../../daemon/agent/index.ts";
import { containerServiceName, swarmLabels } from "../../../registry/index.ts";
import { enginePart } from "../engine-part.ts";
import type { ContainerFacts } from "../registrar/facts.ts";
import { swarmServiceLimits } from "./limits.ts";
import type { SwarmServices } from "./swarm-services.ts";

export const swarmServicesPart = agentPart({
  name: "swarm services",
  needs: {
    node: nodePart,
    journal: journalPart,
    engine: enginePart,
    connection: connectionPart,
    dataplane: dataplanePart,
  },
  async open({ clock, log, teardown, parts }, { node, journal, engine, connection, dataplane }) {
    const changes = new Listeners();
    const lists = new Listeners();
    const ofSwarm = () => [...dataplane.view.networks.values()].filter(({ swarm }) => swarm);
    const networks = () => (dataplane.view.isRaised ? ofSwarm() : []);
    let services: SwarmServices | undefined;
    let loading: Promise<void> | undefined;
    let running: readonly ContainerFacts[] | undefined;
    let networksKey = "";
    const load = async () => {
      if (!engine) return;
      services = await (await import("./swarm-services.ts")).SwarmServices.open({
        node: node.name,
        clock,
        journal,
        engine,
        networks,
        subscribe: (view) => connection.client.subscribe(view),
        onRecords: connection.recordsChanged,
        onChange: () => changes.notify(),
        onList: () => lists.notify(),
        onFailure: (error) => log.warn({ error }, "docker: store the services of the Swarm"),
      });
      if (running) services.noteRunning(running);
      follow();
      connection.recordsChanged();
    };
    const follow = () => {
      if (!services && ofSwarm().length > 0)
        loading ??= load().catch((error: unknown) =>
          log.error({ error }, "docker: follow the services of the Swarm"),
        );
      if (!services) return;
      const used = new Set(dataplane.endpoints.list().map(({ request }) => request.network));
      services.follow(used.intersection(new Set(networks().map(({ name }) => name))));
      const key = JSON.stringify(networks().map(({ name, createdAtMs }) => [name, createdAtMs]));
      if (key === networksKey) return;
      networksKey = key;
      services.refresh();
      changes.notify();
    };
    /** The row `server` reports an address that cannot arrive. */
    const addressProblems = (): Problem[] => {
      const balanced = parts.hooks.find((part) => part.balancedAddresses)?.balancedAddresses;
      if (!balanced || !connection.client.state.connected) return [];
      const names = (running ?? []).flatMap(({ task, labels, attachments, startedMs }) => {
        const name = labels[swarmLabels.service] ?? "";
        const isDue = task?.isBalanced && clock.wallMs() - startedMs > swarmServiceLimits.addressWaitMs;
        return isDue && attachments.some(({ network }) => !balanced(containerServiceName(name, network)))
          ? name
          : [];
      });
      return names.length > 0
        ? [{ code: "swarm-address-missing", facts: { names: [...new Set(names)].sort() } }]
        : [];
    };
    teardown.add("services of the Swarm", () => loading?.then(() => services?.close()));
    if (engine) {
      teardown.add("networks of the Swarm", connection.fabric.onChange(follow));
      teardown.add("tasks of the Swarm", dataplane.endpoints.onChange(follow));
      follow();
    }
    await loading;
    return {
      value: {
        sharedAliases: (stack: string, among: readonly string[]) =>
          services?.sharedAliases(stack, among) ?? [],
        onList: (listener: () => void) => lists.add(listener),
        /** Returns a task with the settings of its service. */
        declared: (facts: ContainerFacts) => (dataplane.view.isRaised && services?.declared(facts)) || facts,
        onChange: (listener: () => void) => changes.add(listener),
        noteNetworks: () => services?.refresh(),
        noteRunning(containers: readonly ContainerFacts[]) {
          running = containers;
          services?.noteRunning(containers);
        },
      },
      records: () => services?.records ?? [],
      status: () => problemRows("swarm services", [...addressProblems(), ...(services?.problems ?? [])]),
    };
  },
});
