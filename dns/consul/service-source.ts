/**
 * Finds the instances that answer for a service name: those of the requested datacenter or, for a name without a
 * datacenter, those of a target in the service's `heddle-failover`. Instances of two targets are never mixed.
 */
import { type FailoverTarget, failoverPolicyOf, failoverTargets } from "../../registry/index.ts";
import {
  type CatalogReader,
  changeKey,
  failbackDue,
  remoteChange,
  type ServiceInstance,
} from "../catalog/catalog-reader.ts";
import type { ChosenInstances } from "../catalog/choose-instances.ts";
import type { NamingQuestion } from "../naming/naming-scheme.ts";
import type { ConsulName } from "./consul-name.ts";

type ServiceName = Extract<ConsulName, { kind: "service" }>;

export interface ServiceSource extends ChosenInstances {
  readonly datacenter: string;
  readonly dependsOn: readonly string[];
  readonly staleSinceMs?: number | undefined;
}

export async function serviceSource(
  request: NamingQuestion,
  name: ServiceName,
  datacenter: string,
  catalog: CatalogReader,
): Promise<ServiceSource> {
  const { federation } = catalog;
  if (datacenter !== request.datacenter) return readTarget(request, name, { datacenter }, catalog);
  const { instances: all, networks } = request.forClient(
    (await catalog.service(name.name, datacenter)) ?? [],
  );
  const here = localSource(request, name, datacenter, all);
  if (!federation || name.datacenter !== undefined) return here;
  const reached = all.filter(({ isInOtherNetwork }) => !isInOtherNetwork);
  const policy = all.length > 0 ? failoverPolicyOf(reached) : federation.lastPolicy(name.name);
  if (policy === undefined) return here;
  // One network or tenant may fail over while another does not.
  const key = JSON.stringify({ ...name, networks, tenant: request.tenant });
  if (here.instances.length > 0 && !federation.failback.isFailedOver(key)) return here;
  const others = await Promise.all(
    failoverTargets(policy, datacenter, federation.names()).targets.map(async (target) => {
      const source = await readTarget(request, name, target, catalog).catch(() => ({
        ...here,
        instances: [],
      }));
      return { ...source, id: JSON.stringify(target) };
    }),
  );
  const chosen = federation.failback.choose(key, [{ ...here, id: "" }, ...others]) ?? here;
  const sources = [here, ...others].flatMap(({ dependsOn }) => dependsOn);
  return { ...chosen, dependsOn: [...new Set(sources), changeKey(failbackDue)] };
}

async function readTarget(
  request: NamingQuestion,
  requested: ServiceName,
  { datacenter, service = requested.name, tag }: FailoverTarget,
  catalog: CatalogReader,
): Promise<ServiceSource> {
  const name = { ...requested, name: service, ...(tag !== undefined && { tag }) };
  if (!catalog.federation?.names().includes(datacenter)) {
    const all = (await catalog.service(service, datacenter)) ?? [];
    return localSource(request, name, datacenter, request.forClient(all).instances);
  }
  const { found, staleSinceMs } = await catalog.federation.service(service, datacenter);
  const dependsOn = [changeKey(remoteChange(datacenter, "service", service))];
  return { ...request.choose(found, name), datacenter, dependsOn, staleSinceMs };
}

function localSource(
  request: NamingQuestion,
  name: ServiceName,
  datacenter: string,
  all: readonly ServiceInstance[],
): ServiceSource {
  const { instances, isPart } = request.choose(all, name);
  return { instances, isPart, datacenter, dependsOn: [changeKey({ kind: "service", name: name.name })] };
}
