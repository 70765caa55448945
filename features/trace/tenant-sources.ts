/**
 * The facts from which a node judges a tenant's trace. They lack the networks, machines, containers and services that the tenant
 * cannot see, so the hops treat those like addresses outside of the fabric and names that do not exist.
 */
import { isIp, parseIp } from "../../base/addr/index.ts";
import { type TenantView, tenantOfName } from "../../base/tenancy/index.ts";
import type { Explanation } from "../../dns/index.ts";
import type { NodeSources } from "./node-sources.ts";

export function tenantSources(sources: NodeSources, networks: TenantView): NodeSources {
  const { endpoints, services, policyFacts } = sources;
  const whole = sources.view();
  const nodes = [...whole.nodes].filter(
    ([, { fabric }]) => (fabric?.tenant ?? networks.tenant) === networks.tenant,
  );
  const view = {
    ...whole,
    nodes: new Map(nodes),
    networks: new Map([...whole.networks].filter(([name]) => networks.sees(name))),
  };
  const isForeign = (service: string) =>
    (tenantOfName(service, whole.tenants) ?? networks.tenant) !== networks.tenant;
  const isHidden = (address: string) => isIp(address) && networks.hidesAddress(parseIp(address));
  // A service of the operator is visible through its instances in shared networks.
  const visible = [...services.byName].filter(
    ([name, { targets }]) =>
      tenantOfName(name, whole.tenants) === networks.tenant ||
      (!isForeign(name) && targets.length > 0 && !targets.some(({ addresses }) => addresses.some(isHidden))),
  );
  const shown = (found: Explanation): Explanation => {
    const { lookups, choices, reply } = found;
    const isAbsent = lookups.some(({ source }) => isForeign(source.slice(source.lastIndexOf("/") + 1)));
    const isShown = (address = "") => !isAbsent && !isHidden(address);
    return {
      ...found,
      hidden: [],
      choices: choices.map((each) => ({
        ...each,
        instances: each.instances.filter(({ address }) => isShown(address)),
      })),
      reply: {
        ...reply,
        meaning: "the name has no address",
        answers: reply.answers.filter((record) => isShown(record.split(/\s+/).at(-1))),
      },
    };
  };
  return {
    ...sources,
    cluster: undefined,
    probesOnlyFromContainers: true,
    view: () => view,
    applied() {
      const state = sources.applied();
      return state && { ...state, networks: state.networks.filter(({ name }) => networks.sees(name)) };
    },
    // The routes of other networks stay unknown.
    routeOf(source, destination) {
      const routed = sources.routeOf?.(source, destination);
      return source && routed?.kind !== "not admitted" ? routed : undefined;
    },
    conntrackRefusal: (client, server) =>
      sources.conntrackRefusal?.(client, server, (network) => networks.owns(network)),
    endpoints: { list: () => endpoints.list().filter(({ request }) => networks.owns(request.network)) },
    services: { ranges: services.ranges, byName: new Map(visible) },
    explain: async (question) => shown(await sources.explain(question)),
    policyFacts() {
      const facts = policyFacts();
      return { ...facts, problem: facts.problem && "the node has a problem" };
    },
  };
}
