/** The parts that make up the node itself: its addresses on the host's network, its journal and its identity. */

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { isSocket } from "../../../control/index.ts";
import { hostsOf } from "../../process/address/fabric-hosts.ts";
import { NodeUnderlay } from "../../process/address/underlay.ts";
import { WriteWatch } from "../../process/write-watch.ts";
import { agentPart } from "../agent-part.ts";
import { journalPath, openAgentJournal } from "./agent-journal.ts";
import { nodeIdentity, parseNodeName, renewVtepMac } from "./node-identity.ts";

export const underlayPart = agentPart({
  name: "underlay",
  async open({ options, kernel, clock, teardown }) {
    if (options.node !== undefined) parseNodeName(options.node);
    // A node of Kubernetes may reach its servers through a service address, whose route says nothing about the other nodes.
    const servers = options.cluster ? [] : hostsOf(options.servers);
    const underlay = options.underlay ?? (await NodeUnderlay.open({ ...options, servers, kernel, clock }));
    if (!options.underlay) teardown.add("underlay", () => underlay.close());
    underlay.remember();
    const isAlone = options.servers.every(isSocket);
    return { value: underlay, status: () => [underlay.component(isAlone)] };
  },
});

export const journalPart = agentPart({
  name: "journal",
  async open({ options, clock, log, teardown }) {
    const store = await openAgentJournal(options.dataDir, clock);
    const writes = new WriteWatch(store, { name: "journal", clock, log });
    teardown.add("journal", () => writes.store.close());
    return { value: writes.store, status: () => writes.components() };
  },
  purge: ({ dataDir }) => ({
    // A getter, because sqlite's additional files exist only until the purge closes the journal.
    get files() {
      const paths = existsSync(dataDir) ? readdirSync(dataDir).map((name) => join(dataDir, name)) : [];
      return paths.filter((path) => path.startsWith(journalPath(dataDir)));
    },
  }),
});

export const nodePart = agentPart({
  name: "node",
  needs: { journal: journalPart },
  async open({ options, kernel }, { journal }) {
    let identity = await nodeIdentity({ ...options, kernel, journal });
    const { name, id } = identity;
    return {
      value: {
        name,
        id,
        get vtepMac() {
          return identity.vtepMac;
        },
        renewMac: () => {
          identity = renewVtepMac(options.dataDir, identity);
        },
      },
    };
  },
});
