/** The duty for the Services of a cluster: addresses for LoadBalancers, and Events about these and about the catalog. */

import { addressOwner, watchServices } from "../../client/objects/service.ts";
import { DutyRunner } from "../../duty-runner.ts";
import { anyNameLabel, planCatalog } from "../../services/catalog-entries.ts";
import type { Duty, DutyContext } from "../duty.ts";
import { assignAddresses } from "./load-balancers.ts";
import { ServiceEvents } from "./service-events.ts";

export function manageServices(context: DutyContext): Duty {
  const { cluster, client, hasAcl, publicAddresses } = context;
  const closing = new AbortController();
  const events = new ServiceEvents(context);
  const passes = new DutyRunner("give LoadBalancers their addresses", context, async () => {
    // The next whole list requests another pass.
    if (!services.current || trusted?.synced === false) return "done";
    const { notices, errors } = await assignAddresses(context, services, closing.signal);
    const catalog = planCatalog(
      services.items.values(),
      (namespace) => trusted?.items.has(namespace) ?? true,
      context.registry.tenancy.tenants,
    );
    events.set([...notices, ...catalog.notices]);
    if (errors.length > 0) throw errors[0];
    return "done";
  });
  const request = () => passes.request();
  const services = watchServices(client, request);
  const labelled = { path: "/api/v1/namespaces", labelSelector: `${anyNameLabel}=true`, metadataOnly: true };
  const trusted = hasAcl ? client.watch({ ...labelled, read: () => true, onChange: request }) : undefined;
  const unsubscribe = publicAddresses.onChange(request);
  return {
    problems: () => [...passes.problems(), ...events.problems()],
    async close() {
      closing.abort();
      unsubscribe();
      services.stop();
      trusted?.stop();
      await passes.close();
      await events.close();
      publicAddresses.forgetRefusals(addressOwner(cluster, ""));
    },
  };
}
