/**
 * The part for sets. While the fabric has no set, it only watches an empty prefix; all other code is loaded on
 * demand.
 */
import { Runner } from "../../base/clock/index.ts";
import { backendsPart, levelPart, serverPart, storePart } from "../../daemon/server/index.ts";
import { setsPrefix } from "../../registry/index.ts";
import { PrefixMirror } from "../../store/index.ts";
import { bgpPart } from "../bgp/server/part.ts";
import { peersPart } from "../peers/server/part.ts";
import { policyPart } from "../policy/server/part.ts";
import { routesPart } from "../routes/server/part.ts";
import { tenantsPart } from "../tenants/server/part.ts";
import type { SetMember } from "./declaration/member.ts";
import { setLimits } from "./limits.ts";
import type { openSets } from "./open-sets.ts";
import { SetRecords } from "./set-records.ts";

export const setsPart = serverPart({
  name: "sets",
  needs: {
    storage: storePart,
    level: levelPart,
    api: backendsPart,
    policies: policyPart,
    bgp: bgpPart,
    peers: peersPart,
    routes: routesPart,
    tenants: tenantsPart,
  },
  async open(
    { options, clock, log, teardown },
    { storage, level, api, policies, bgp, peers, routes, tenants },
  ) {
    const { store } = storage;
    const mirror = await PrefixMirror.open(store, setsPrefix, clock);
    const isUpgraded = () => level.isRaised;
    const records = new SetRecords(store, isUpgraded);
    let opened: Promise<ReturnType<typeof openSets>> | undefined;
    const load = () =>
      (opened ??= import("./open-sets.ts").then(async (module) =>
        module.openSets(
          {
            ...api,
            policies: await policies(),
            bgp: await bgp(),
            peers: await peers(),
            routes: await routes(),
            tenants,
            isUpgraded,
            networksMax: options.limits?.ipam?.networksMax,
          },
          {
            store,
            get shared() {
              return storage.shared;
            },
            clock,
            log,
            records,
          },
        ),
      ));
    teardown.add("sets", async () => {
      mirror.close();
      (await opened)?.lock.close();
    });
    // An apply that began on the embedded store holds no lock that other servers see.
    storage.onShared(async () => (await opened)?.lock.earlierTasks());
    const sets = async () => (await load()).sets;
    const check = async () => {
      if ((mirror.records.size > 0 || opened) && api.registry.contact().following)
        await (await load()).restorer.check();
    };
    return {
      declaredSets: {
        list: async () => (await sets()).list(),
        read: () => records.read(),
        release: async (name) => (await sets()).release(name),
      },
      operations: async () => (await import("./routes.ts")).setOperations(sets),
      async setOfPeer(peer) {
        const has = ({ section, name }: SetMember) => section === "peers" && name === peer;
        return [...(await records.read())].find(([, { members }]) => members.some(has))?.[0];
      },
      serve() {
        const action = "compare the sets with the fabric";
        const runner = new Runner({
          action,
          clock,
          pass: check,
          intervalMs: setLimits.setCheckMs,
          onFailure: (error) => log.warn({ error }, `${action}; retrying`),
        });
        runner.start();
        teardown.add("check of sets", () => runner.stop());
      },
      tenantProblems: async () =>
        (await import("./sets-row.ts")).ownedProblems(await records.read(), api.registry, clock.wallMs()),
      async status() {
        if (mirror.records.size === 0) return [];
        const { setsComponent } = await import("./sets-row.ts");
        return setsComponent(mirror.records, api.registry.acl.tokens, clock.wallMs());
      },
    };
  },
});
