/**
 * Gives the LoadBalancers of one cluster their public addresses, and writes these into their status.
 *
 * The store decides who has an address, and the status is a copy. No finalizer is needed: each pass releases the addresses
 * of all owners that the cluster no longer has, so a Service can be deleted while no server runs.
 */
import { familyOf, type Ip } from "../../../../base/addr/index.ts";
import { type Fault, isFabricError, withFix } from "../../../../base/errors/index.ts";
import {
  addressOwner,
  ingressAddresses,
  type KubernetesService,
  oldestFirst,
  readService,
} from "../../client/objects/service.ts";
import type { Watch } from "../../client/watch.ts";
import type { Notice } from "../../services/catalog-entries.ts";
import type { DutyContext } from "../duty.ts";
import { type BalancedService, claimOrder, isOurs, planClaim } from "./plan-load-balancer.ts";

type Context = Pick<DutyContext, "cluster" | "client" | "publicAddresses" | "isDefaultLoadBalancer" | "log">;

/** Continues after an error of one Service, and returns all errors. */
export async function assignAddresses(
  context: Context,
  services: Pick<Watch<KubernetesService>, "items" | "unreadable">,
  signal: AbortSignal,
): Promise<{ readonly notices: readonly Notice[]; readonly errors: readonly unknown[] }> {
  const { cluster, publicAddresses: book, isDefaultLoadBalancer: isDefault } = context;
  const facts = book.facts();
  const ours = oldestFirst(services.items.values().filter(({ loadBalancer }) => loadBalancer))
    .filter((service) => isOurs(service, addressOwner(cluster, service.key), facts, isDefault))
    .sort((a, b) => claimOrder(a) - claimOrder(b));
  const staying = new Set([...ours.map(({ key }) => key), ...services.unreadable.keys()]);
  const prefix = addressOwner(cluster, "");
  const gone = book
    .owners(prefix)
    .map((owner) => owner.slice(prefix.length))
    .filter((key) => !staying.has(key));
  const notices: Notice[] = [];
  const errors: unknown[] = [];
  const steps = [
    ...gone.map((key) => () => release(context, key)),
    ...ours.map((service) => () => assign(context, service, notices)),
  ];
  for (const step of steps) {
    if (signal.aborted) break;
    await step().catch((error: unknown) => {
      // The watch brings the newer version, and with it another pass.
      if (!isFabricError(error, "KUBERNETES_CONFLICT") && !isFabricError(error, "KUBERNETES_NOT_FOUND"))
        errors.push(error);
    });
  }
  return { notices, errors };
}

async function assign(context: Context, service: BalancedService, notices: Notice[]): Promise<void> {
  const { cluster, publicAddresses: book } = context;
  const owner = addressOwner(cluster, service.key);
  const warn = (reason: string, { summary, fix }: Fault) =>
    notices.push({ service, type: "Warning", reason, ...withFix(summary, fix) });
  const { wish, mistake } = planClaim(service, owner, book.facts());
  if (mistake !== undefined) warn("InvalidAddress", { summary: mistake });
  try {
    await book.claim(owner, wish);
  } catch (error) {
    if (!isFabricError(error, "REGISTRY_PUBLIC_ADDRESS")) throw error;
    warn("AddressRefused", book.refusals.get(owner) ?? error);
  }
  const held = book.facts().ofOwner(owner);
  const addresses = service.families.flatMap((family) => held.filter((ip) => familyOf(ip) === family));
  if (addresses.length > 0)
    notices.push({
      service,
      type: "Normal",
      reason: "AddressAssigned",
      message: `Heddle assigned ${addresses.join(" and ")}`,
    });
  if (addresses.join() !== service.loadBalancer.ingress.join())
    await writeStatus(context, service, addresses);
}

/** Reads the Service again first, because a server that has just lost the election may have an old copy. */
async function release(context: Context, key: string): Promise<void> {
  const { cluster, client, publicAddresses: book, isDefaultLoadBalancer: isDefault, log } = context;
  const owner = addressOwner(cluster, key);
  const [namespace, name] = key.split("/");
  const path = `/api/v1/namespaces/${namespace}/services?fieldSelector=metadata.name%3D${name}`;
  const { items } = (await client.request("GET", path)) as { readonly items: readonly unknown[] };
  const [service] = items.map(readService);
  const facts = book.facts();
  const held = facts.ofOwner(owner);
  if (service?.loadBalancer) {
    const listed = ingressAddresses(service.loadBalancer);
    const others = listed.filter((ip) => !held.includes(ip));
    if (isOurs(service, owner, facts, isDefault)) return;
    // Otherwise kube-proxy would go on taking the packets of the address's next owner.
    if (others.length < listed.length) await writeStatus(context, service, others);
  }
  await book.release(owner);
  if (held.length > 0)
    log.info({ cluster, service: key, addresses: held }, "released the addresses of a LoadBalancer");
}

/** The version makes the API server refuse the patch if the Service has changed or was replaced. */
async function writeStatus(
  { cluster, client, log }: Context,
  { key, namespace, name, resourceVersion }: KubernetesService,
  addresses: readonly Ip[],
): Promise<void> {
  await client.request("PATCH", `/api/v1/namespaces/${namespace}/services/${name}/status`, {
    metadata: { resourceVersion },
    status: { loadBalancer: { ingress: addresses.map((ip) => ({ ip })) } },
  });
  log.info({ cluster, service: key, addresses }, "set the addresses of a LoadBalancer");
}
