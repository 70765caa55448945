/** The part that publishes this server's settings, applies those on which all servers agree, and names the others. */
import { problemRows } from "../../../api/index.ts";
import type { ServerRecord } from "../../../registry/index.ts";
import { aclSetting } from "../acl.ts";
import { replicationPart } from "../replication/part.ts";
import { serverPart } from "../server-part.ts";
import { serviceRangeSetting } from "../service-ranges.ts";
import { disagreements, isAdopted } from "../shared-settings.ts";
import { registryPart, storePart } from "./state.ts";
import { serverWatchPart } from "./watch.ts";

export const settingsPart = serverPart({
  name: "settings",
  needs: { replication: replicationPart, storage: storePart, catalog: registryPart, watch: serverWatchPart },
  async open(
    { options, clock, log, teardown, parts },
    { replication, storage: { store }, catalog: { registry }, watch },
  ) {
    const acl = await aclSetting(store, clock, options.acl, () => replication.aclOfJoin);
    teardown.add("settings", acl.close);
    if (options.acl === undefined && acl.policy)
      log.info({ acl: acl.policy }, "this server has no --acl, and uses the policy of the fabric");
    const stored = [
      acl,
      serviceRangeSetting(store, registry, options.serviceRanges),
      ...parts.earlier("setting"),
    ];
    const own = {
      ...options.sharedSettings,
      ...Object.fromEntries(stored.flatMap(({ name, own }) => (own === undefined ? [] : [[name, own]]))),
    };
    let hasJoined = false;
    /** A server stores its values before it reads the others, so of servers that start together, one sees all. */
    const join = async (self: ServerRecord) => {
      const previous = watch.roster.storedSettings(self.id);
      await watch.join(self, own);
      try {
        const servers = await watch.roster.latestSettings();
        for (const setting of stored.filter((each) => isAdopted(each, previous, servers))) {
          await setting.adopt();
          log.info({ [setting.name]: setting.own }, "changed a setting of the fabric");
        }
      } catch (error) {
        log.warn({ error }, "store the settings of the fabric");
      }
      hasJoined = true;
    };
    return {
      value: { acl: acl.policy, join },
      status: () => problemRows("settings", hasJoined ? disagreements(stored, watch.roster.settings()) : []),
    };
  },
});
