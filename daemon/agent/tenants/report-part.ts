/** The part that reports the problems of tenants on this node. It loads its code with the first tenant. */
import { detach } from "../../../base/defects/index.ts";
import { agentPart } from "../agent-part.ts";
import { connectionPart } from "../connection/part.ts";
import { rightsPart } from "../connection/rights-part.ts";
import { dataplanePart } from "../dataplane/part.ts";
import { registrationsPart } from "../registrations/part.ts";
import type { TenantReport } from "./tenant-report.ts";

export const tenantReportPart = agentPart({
  name: "tenant-report",
  needs: {
    registrations: registrationsPart,
    connection: connectionPart,
    dataplane: dataplanePart,
    rights: rightsPart,
  },
  open({ clock, log, teardown, parts }, needed) {
    let report: TenantReport | undefined;
    let loading: Promise<void> | undefined;
    const load = async () => {
      const { TenantReport } = await import("./tenant-report.ts");
      report = new TenantReport({ ...needed, hooks: parts.hooks, clock, log });
      report.start();
    };
    teardown.add("problems of tenants", () => loading?.then(() => report?.stop()));
    return {
      report() {
        if (!loading && !needed.dataplane.view.tenancy.isEmpty) {
          loading = load();
          detach("report the problems of tenants", loading);
        }
        return report?.shares ?? {};
      },
    };
  },
});
