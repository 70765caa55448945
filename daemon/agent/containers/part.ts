/** The parts that know the containers of this node by their names, and tell the servers about its addresses. */
import { every } from "../../../base/clock/index.ts";
import { nameRecords } from "../../../plugins/index.ts";
import { addressLimits } from "../../process/limits.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { journalPart } from "../node/part.ts";
import { registrationsPart } from "../registrations/part.ts";
import { ContainerNames } from "./container-names.ts";
import { DottedNames } from "./dotted-names.ts";
import { StartingContainers } from "./starting-containers.ts";

export const containerNamesPart = agentPart({
  name: "container names",
  needs: {
    journal: journalPart,
    registrations: registrationsPart,
    connection: connectionPart,
    dataplane: dataplanePart,
  },
  async open({ options, clock, log, teardown }, { journal, registrations, connection, dataplane }) {
    const { ipam, endpoints } = dataplane;
    const onFailure = (error: unknown) => log.warn({ error }, "store the name of a container");
    const names = await ContainerNames.open({
      journal,
      ipam,
      endpoints,
      clock,
      followsEngine: options.docker !== undefined,
      isInternal: (network) => dataplane.view.networks.get(network)?.policy === "internal",
      onFailure,
    });
    const load = () => import("./address-answers.ts");
    const all = () =>
      endpoints.list().flatMap((endpoint) => nameRecords(connection.client.node.name, endpoint));
    let published = all();
    endpoints.onChange(() => {
      const before = published;
      published = all();
      if (published.length > 0 || before.length > 0) connection.recordsChanged();
    });
    const starting = new StartingContainers({
      node: connection.client.node.name,
      clock,
      endpoints: () => endpoints.list(),
      registered: () => registrations.state.services(),
      onChange: connection.recordsChanged,
    });
    teardown.add("starting containers", () => starting.close());
    if (options.docker !== undefined)
      teardown.add(
        "starts of containers",
        endpoints.onChange(() => starting.review()),
      );
    return {
      value: names,
      // With `--docker` on podman's socket, the registrar has the same records.
      records: () => [
        ...published.filter(({ id }) => !registrations.state.service(id)),
        ...starting.records(),
      ],
      answers: {
        address: async (json) => JSON.stringify((await load()).answerAddress(json, ipam, names)),
        uses: async (json) => JSON.stringify((await load()).answerUses(json, names)),
        "used-pools": async () => JSON.stringify((await load()).answerUsedPools()),
        containers: async (json) => JSON.stringify((await load()).answerContainers(json, names)),
      },
    };
  },
});

export const dottedNamesPart = agentPart({
  name: "dotted names",
  needs: { registrations: registrationsPart, connection: connectionPart, dataplane: dataplanePart },
  open({ clock, teardown }, { registrations, connection: { client }, dataplane: { endpoints } }) {
    const dotted = new DottedNames((view) => client.subscribe(view), clock);
    teardown.add("dotted names", () => dotted.close());
    const follow = () => dotted.follow(new Set(endpoints.list().map(({ request }) => request.network)));
    follow();
    teardown.add("networks with dotted names", endpoints.onChange(follow));
    const ofEndpoints = () => endpoints.list().flatMap((endpoint) => nameRecords(client.node.name, endpoint));
    return {
      value: dotted,
      records: () => dotted.records([...registrations.state.services(), ...ofEndpoints()]),
    };
  },
});

/** Reports the use of the node's blocks, returns empty ones, and notices when a full pool has room again. */
export const blocksPart = agentPart({
  name: "blocks",
  needs: { connection: connectionPart, dataplane: dataplanePart },
  open({ clock, log, teardown }, { connection: { client, reportChanged }, dataplane: { ipam, endpoints } }) {
    const review = async () => {
      // A block that is being released is unusable, so without a server the node keeps them all.
      const { connected, storeSilentMs } = client.state;
      if (!connected || storeSilentMs !== undefined) return;
      await ipam.releaseIdleBlocks().catch((error: unknown) => log.warn({ error }, "release empty blocks"));
      // The row `ipam` reports a shortage that lasts.
      for (const { network } of ipam.shortages())
        await ipam.assertCanAllocate(network).catch(() => undefined);
    };
    endpoints.onChange(reportChanged);
    return {
      start() {
        const timer = every(addressLimits.blockReviewMs, clock, review);
        teardown.add("blocks", () => timer.cancel());
      },
      report() {
        const taken = ipam.status().filter(({ used, quarantined }) => used + quarantined > 0);
        return {
          addresses: Object.fromEntries(
            taken.map(({ pool, used, quarantined }) => [pool, [used, quarantined]]),
          ),
        };
      },
    };
  },
});
