/** The part that watches the servers and the members of their store, for the status of the fabric. */
import { MemberWatch } from "../reports/member-watch.ts";
import { isCrowded } from "../reports/server-directory.ts";
import { ServerRoster } from "../reports/server-roster.ts";
import { ServerWatch } from "../reports/server-watch.ts";
import { serverPart } from "../server-part.ts";
import { nodeReportsPart, registryPart, storePart } from "./state.ts";

export const serverWatchPart = serverPart({
  name: "redundancy",
  needs: { storage: storePart, catalog: registryPart, reports: nodeReportsPart },
  async open(
    { options, clock, teardown, parts },
    { storage: { store, shared, probeMembers }, catalog: { registry }, reports },
  ) {
    const roster = await ServerRoster.open({
      store: shared ? store : undefined,
      registry,
      clock,
      isCrowded: (presentServers) => {
        const agents = parts.hooks.flatMap(({ sessions }) => [...(sessions?.connectedNodes() ?? [])]).length;
        const liveNodes = registry.nodes().filter(({ name }) => registry.isLive(name)).length;
        return isCrowded(agents, liveNodes, presentServers);
      },
    });
    teardown.add("server roster", () => roster.close());
    const members = probeMembers && new MemberWatch(probeMembers, clock, options);
    teardown.add("store members", () => members?.close());
    const watch = new ServerWatch({
      engine: options.store.replace(/:.*/s, ""),
      registry,
      roster,
      reports,
      members,
      clock,
      rows: () => parts.status("report"),
      reportToAgents: (json) => {
        for (const hooks of parts.hooks) hooks.reportToAgents?.(json);
      },
    });
    return {
      value: watch,
      serve() {
        watch.start();
        teardown.add("server watch", () => watch.close());
      },
      status() {
        const row = watch.redundancy();
        return row ? [{ name: "redundancy", ...row }] : [];
      },
    };
  },
});
