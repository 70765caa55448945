/** The part that watches the servers and the members of their store, for the status of the fabric. */
import { replicationPart } from "../replication/part.ts";
import { isCrowded } from "../reports/server-directory.ts";
import { ServerRoster } from "../reports/server-roster.ts";
import { ServerWatch } from "../reports/server-watch.ts";
import { serverPart } from "../server-part.ts";
import { nodeReportsPart, registryPart, storePart } from "./state.ts";

export const serverWatchPart = serverPart({
  name: "redundancy",
  needs: {
    replication: replicationPart,
    storage: storePart,
    catalog: registryPart,
    reports: nodeReportsPart,
  },
  async open({ clock, teardown, parts }, { replication, storage, catalog: { registry }, reports }) {
    const roster = await ServerRoster.open({
      store: storage.sharedStore,
      registry,
      clock,
      isCrowded: (presentServers) => {
        const agents = parts.hooks.flatMap(({ sessions }) => [...(sessions?.connectedNodes() ?? [])]).length;
        const liveNodes = registry.nodes().filter(({ name }) => registry.isLive(name)).length;
        return isCrowded(agents, liveNodes, presentServers);
      },
    });
    teardown.add("server roster", () => roster.close());
    let isClosed = false;
    const watchMembers = async () => {
      const { MemberWatch } = await import("../reports/member-watch.ts");
      if (isClosed) return undefined;
      const { spec: store, access: storeAccess = {} } = storage.location;
      return new MemberWatch({
        probe: (timeoutMs) => storage.members(timeoutMs),
        clock,
        store: { store, storeAccess },
        serverAt: (address) => replication.serverAt(address),
        calmMembers: () =>
          replication.member?.calmMembers
            ?.map(({ id, address, isLearner }) => [id, address, isLearner])
            .join(),
      });
    };
    const storeAgeMs = () => (storage.shared ? registry.contact().lastContactMs : Number.POSITIVE_INFINITY);
    teardown.add(
      "proof of the quorum",
      replication.withMember((member) =>
        member.trustStore(storeAgeMs, () => registry.contact().roundTripMs ?? 0),
      ),
    );
    let members = storage.shared ? await watchMembers() : undefined;
    teardown.add("store members", () => {
      isClosed = true;
      members?.close();
    });
    storage.onShared(async () => {
      members ??= await watchMembers();
      return roster.storeIn(storage.store);
    });
    const watch = new ServerWatch({
      get engine() {
        return storage.location.spec.replace(/:.*/s, "");
      },
      get isReplicated() {
        return replication.member !== undefined;
      },
      storeAdvice: () => replication.member?.lastView?.advice,
      registry,
      roster,
      reports,
      get members() {
        return members;
      },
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
        return row ? [row] : [];
      },
    };
  },
});
