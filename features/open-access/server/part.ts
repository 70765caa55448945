/**
 * The part that decides what a fabric grants without a token: DNS has rights of its own, and without ACLs only root changes the
 * fabric. A fabric of the previous release stays open until its upgrade is finished.
 */
import {
  backendsPart,
  levelPart,
  nodeReportsPart,
  serverPart,
  storePart,
} from "../../../daemon/server/index.ts";
import { AclWriter } from "../../../registry/index.ts";
import { firstRightsPart } from "./new-fabric.ts";
import { SeenClients } from "./seen-clients.ts";

export const openAccessPart = serverPart({
  name: "access without a token",
  needs: {
    storage: storePart,
    level: levelPart,
    api: backendsPart,
    reports: nodeReportsPart,
    first: firstRightsPart,
  },
  open(
    { clock, log },
    { storage: { store }, level, api: { registry, acl }, reports, first: { isFromConsul } },
  ) {
    const seen = new SeenClients(store, clock, log);
    const writer = new AclWriter({ store, registry, clock });
    const steps = async () => {
      const { closeOpenAccess, closeOpenServices } = await import("./migration.ts");
      return [
        closeOpenAccess({ store, registry, acl, writer, seen, reports, isFromConsul }),
        closeOpenServices(registry, reports),
      ];
    };
    return {
      backends: {
        openAccess: {
          get isOpen() {
            return !level.isRaised;
          },
          note: (use, client) => seen.note(use, client),
        },
      },
      migrations: [
        {
          plan: async () => (await Promise.all((await steps()).map((step) => step.plan()))).flat(),
          async apply() {
            for (const step of await steps()) await step.apply();
          },
        },
      ],
    };
  },
});
