/**
 * The duty for the Services of a cluster: addresses for LoadBalancers, and Events about these and about the catalog.
 *
 * Cost: LoadBalancers compete for addresses, so a change of one visits all. Any other change visits the Service and its
 * namesakes.
 */
import { addressOwner, concernsLoadBalancer, watchServices } from "../../client/objects/service.ts";
import { DutyRunner } from "../../duty-runner.ts";
import { anyNameLabel, type Notice, planCatalog } from "../../services/catalog-entries.ts";
import { DueServices } from "../../services/due-services.ts";
import type { Duty, DutyContext } from "../duty.ts";
import { assignAddresses } from "./load-balancers.ts";
import { ServiceEvents } from "./service-events.ts";

export function manageServices(context: DutyContext): Duty {
  const { cluster, client, hasAcl, publicAddresses, registry } = context;
  const closing = new AbortController();
  const events = new ServiceEvents(context);
  let addressNotices: ReadonlyMap<string, readonly Notice[]> = new Map();
  /** False if the last pass could not tell of every Service whether it is a LoadBalancer. */
  let knowsAll = false;
  const report = (changed: Iterable<string> = []) => {
    due.add(changed);
    // The next whole list reports them.
    if (!services.current || trusted?.synced === false) return;
    const taken = due.take();
    const mayChooseAnyName = (namespace: string) => trusted?.items.has(namespace) ?? true;
    const notices = byService(planCatalog(taken.services, mayChooseAnyName, tenants).notices);
    for (const key of taken.keys)
      events.set(key, [...(addressNotices.get(key) ?? []), ...(notices.get(key) ?? [])]);
  };
  const reportAll = () => report(services.items.keys());
  const passes = new DutyRunner("give LoadBalancers their addresses", context, async () => {
    knowsAll = services.current && services.unreadable.size === 0;
    // The next whole list requests another pass.
    if (!services.current) return "done";
    const { notices, errors } = await assignAddresses(context, services, closing.signal);
    due.add(addressNotices.keys());
    addressNotices = byService(notices);
    report(addressNotices.keys());
    if (errors.length > 0) throw errors[0];
    return "done";
  });
  const services = watchServices(client, (changes) => {
    due.follow(changes);
    report();
    if (!knowsAll || changes.some(concernsLoadBalancer)) passes.request();
  });
  const due = new DueServices(services.items);
  const labelled = { path: "/api/v1/namespaces", labelSelector: `${anyNameLabel}=true`, metadataOnly: true };
  const trusted = hasAcl ? client.watch({ ...labelled, read: () => true, onChange: reportAll }) : undefined;
  let { tenants } = registry.tenancy;
  const stops = [
    publicAddresses.onChange(() => passes.request()),
    registry.onChange(() => {
      if (registry.tenancy.tenants === tenants) return;
      tenants = registry.tenancy.tenants;
      reportAll();
    }),
  ];
  return {
    problems: () => [...passes.problems(), ...events.problems()],
    async close() {
      closing.abort();
      for (const stop of stops) stop();
      services.stop();
      trusted?.stop();
      await passes.close();
      await events.close();
      publicAddresses.forgetRefusals(addressOwner(cluster, ""));
    },
  };
}

function byService(notices: readonly Notice[]): ReadonlyMap<string, readonly Notice[]> {
  return Map.groupBy(notices, ({ service }) => service.key);
}
