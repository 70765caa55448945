/**
 * The desired registrations of a container in the catalog: its services, from its labels and variables, and its
 * names in the fabric's networks. Pure. An invalid service is omitted and reported; the others stay.
 */

import { createHash } from "node:crypto";
import { familyOf, type Ip } from "../../../base/addr/index.ts";
import { FabricError, type Fault, faultOf, isFabricError } from "../../../base/errors/index.ts";
import { nameInTenant } from "../../../base/tenancy/index.ts";
import { shownName } from "../../../base/text/index.ts";
import { containerNameCharsMax } from "../../../plugins/index.ts";
import {
  addedNameTag,
  addressRequest,
  balancedAsMeta,
  containerNameKind,
  containerServiceName,
  furtherAddressTag,
  preferKey,
  prefersZone,
  primaryNameTag,
  projectMeta,
  projectOf,
  registrarMeta,
  reservedUse,
  type ServiceDefinition,
  serviceInTenant,
  taskNameTag,
  withoutTenantMeta,
} from "../../../registry/index.ts";
import { type CheckAccess, withinScope } from "./check-scope.ts";
import { checksOf, dockerCheckId, invalid, truth } from "./checks.ts";
import {
  assertNoTenantPrefix,
  assertOwnerKnown,
  bypassProblems,
  type KnownNetworks,
  tenantsOf,
  withinTenant,
} from "./container-tenant.ts";
import type { Attachment, ContainerFacts, Port } from "./facts.ts";
import { portOf, swarmNames } from "./facts.ts";
import { type Fields, isIgnored, readFields, type ServiceFields, unknownCheckOf } from "./fields.ts";
import { assertHasNetwork, inSharedNetwork, outerPort, type Place, placeOf, showPort } from "./place.ts";
import { droppedCheckOf } from "./requests.ts";
import { assertRoutable, planRoute, runningCheck, unenabledProblems, withTraefikFields } from "./traefik.ts";
import { allServicesHave, isRouted, urlSetting } from "./traefik-labels.ts";

export interface PlanOptions {
  /** Name of this node, as in service ids. */
  readonly node: string;
  /** Address at which the agent reaches published ports. */
  readonly nodeAddress: Ip;
  readonly engineId: string;
  /** Maximum number of services of one container. */
  readonly servicesMax: number;
  /** True if the labels of Traefik make a container a service. */
  readonly copiesTraefikLabels?: boolean | undefined;
  /** Returns the container without the labels and variables that do not count. Absent: all count. */
  readonly requested?: ((container: ContainerFacts) => ContainerFacts) | undefined;
  /** True until the upgrade is finished. */
  readonly isOpen?: boolean | undefined;
  readonly isUndecided?: ((container: ContainerFacts) => boolean) | undefined;
  /** Returns true for a network with the isolation `internal`. */
  readonly isInternal?: ((network: string) => boolean) | undefined;
  readonly checkAccess?: CheckAccess | undefined;
  /** Absent: the fabric has no tenants. */
  readonly known?: KnownNetworks | undefined;
}

interface ServiceOptions extends PlanOptions {
  readonly tenant: string | undefined;
}

export interface Registration {
  readonly serviceId: string;
  readonly kind: "service" | "name";
  readonly digest: string;
  readonly definition: ServiceDefinition;
  /** A name that all tasks of a Swarm's service share. It leads only to those that accept requests, as in Docker's resolver. */
  readonly isOfSwarmService?: true;
  /** Id of the check that follows the container's HEALTHCHECK. */
  readonly healthCheck?: string;
  /** The container has not asked for a service, so the output of its HEALTHCHECK stays on the node. */
  readonly hidesOutput?: true;
}

export interface Plan {
  readonly registrations: readonly Registration[];
  readonly problems: readonly Fault[];
}

export function planContainer(container: ContainerFacts, planOptions: PlanOptions): Plan {
  const { known, checkAccess } = planOptions;
  const [tenant] = tenantsOf(container, known?.tenancy);
  const whole = inSharedNetwork(planOptions.requested?.(container) ?? container);
  const facts = known && tenant ? withinTenant(whole, tenant, known.tenancy) : whole;
  const options: ServiceOptions = {
    ...planOptions,
    tenant,
    ...(tenant && { checkAccess: { ...checkAccess, scopeOf: () => "confined" } }),
  };
  const given = readFields(facts.labels, facts.environment);
  const problems = given.unknown.map(
    (name): Fault => ({ summary: `${shownName(name)} is unknown and ignored` }),
  );
  if (tenant) problems.push(...bypassProblems(container));
  for (const { network, omittedNames, hasLinkLocalIp } of container.attachments) {
    // The kernel prefers that address as the source, because the gateway is link-local too, and the node drops it.
    if (hasLinkLocalIp)
      problems.push({
        summary: `it cannot open connections in network ${network}`,
        fix: "remove link_local_ips",
      });
    if (omittedNames)
      problems.push({
        summary: `it has ${omittedNames} more names in network ${network} than other hosts can know`,
        fix: "remove aliases",
      });
  }
  for (const fields of [given.common, ...given.byPort.values()]) {
    const value = fields.get(`meta.${preferKey}`);
    if (value && !prefersZone({ meta: { [preferKey]: value } }))
      problems.push({
        summary: `its preference ${JSON.stringify(value.slice(0, 64))} is unknown and ignored`,
        fix: "write heddle.prefer=zone",
      });
  }
  const services: Registration[] = [];
  const isForTraefik = options.copiesTraefikLabels === true && isRouted(facts);
  const fields = isForTraefik
    ? withTraefikFields(given, facts, (network) => options.isInternal?.(network) ?? false)
    : given;
  const attempt = (act: () => void) => {
    try {
      act();
    } catch (error) {
      if (!isFabricError(error)) throw error;
      problems.push(faultOf(error));
    }
  };
  attempt(() => {
    if (isIgnored(fields.common)) return;
    if (!options.isOpen && options.isUndecided?.(container)) {
      problems.push({
        summary: "it has no service, because its image has further settings for services",
        fix: "recreate it with the label heddle.from-image=true to use them, or heddle.from-image=false to ignore them",
      });
      return;
    }
    const check = options.isOpen ? undefined : unknownCheckOf(given);
    if (check) {
      problems.push({
        summary: `it has no service, because Heddle cannot run the check ${shownName(check)}`,
        fix: "recreate it without that setting, or with a check such as heddle.check.tcp",
      });
      return;
    }
    const variable = droppedCheckOf(container, whole);
    if (variable) {
      problems.push({
        summary: `it has no service, because its check is in the variable ${variable}, which does not count`,
        fix: `recreate it with ${variable} as a label, or start the agent with --registrator-variables`,
      });
      return;
    }
    if (options.copiesTraefikLabels) problems.push(...unenabledProblems(facts));
    for (const { port, own } of requestedServices(fields, facts))
      attempt(() => {
        const merged = new Map([...fields.common, ...own]);
        if (isIgnored(merged)) return;
        assertHasNetwork(facts);
        if (known) assertOwnerKnown(whole, known);
        if (services.length >= options.servicesMax)
          throw new FabricError(
            "REGISTRAR_LIMIT",
            `register the services of ${facts.name}: the maximum is ${options.servicesMax}`,
            { fix: "split the container" },
          );
        // Traefik's default network only chooses the main address.
        const isConfined = given.common.has("network") || own.has("network");
        const locate = () => placeOf(facts, merged, port, isConfined);
        const planned =
          isForTraefik && services.length === 0
            ? planRouted(facts, options, merged, port, given, locate)
            : {
                registrations: [planService(facts, options, merged, port, locate())],
                problems: [],
              };
        for (const { serviceId } of planned.registrations)
          if (services.some((each) => each.serviceId === serviceId))
            throw new FabricError(
              "REGISTRAR_ID_TAKEN",
              `register service ${JSON.stringify(serviceId)}: another port of the container has this ID`,
              { fix: "set one ID per port" },
            );
        services.push(...planned.registrations);
        problems.push(...planned.problems);
      });
  });
  return { registrations: [...services, ...planNames(container, options)], problems };
}

interface ServiceRequest {
  readonly port: Port | undefined;
  /** Fields that differ from the container's common ones. */
  readonly own: Fields;
}

function requestedServices(
  { common, byPort, asRegistrator }: ServiceFields,
  facts: ContainerFacts,
): readonly ServiceRequest[] {
  const listed = [...byPort].flatMap(([spec, own]) => portOf(spec).map((port) => ({ spec, port, own })));
  const named = listed.filter(({ own }) => own.has("name"));
  const known = knownPorts(facts);
  const others = known.filter((port) => !named.some(({ spec }) => spec === showPort(port)));
  const plain = common.get("name");
  const explicit = common.get("port");
  if (!plain) return named;
  if (explicit !== undefined) {
    const [port] = portOf(explicit);
    if (!port)
      throw invalid("port", explicit, "expected a port from 1 to 65535, optionally followed by /udp");
    return [...named, { port, own: byPort.get(showPort(port)) ?? new Map() }];
  }
  if (!asRegistrator || known.length < 2) {
    const port = others.find(({ protocol }) => protocol === "tcp") ?? others[0];
    if (!port && named.length > 0) return named;
    return [...named, { port, own: (port && byPort.get(showPort(port))) ?? new Map() }];
  }
  const grouped = others.map((port) => {
    const own = new Map(byPort.get(showPort(port)));
    return { port, own: own.set("name", `${plain}-${port.number}`) };
  });
  return [...named, ...grouped];
}

/**
 * Returns the ports that can become services, lowest first. Where only published ports are reachable, the other ports of
 * the image do not count, as in Registrator. If none is published, they stay, so that they are reported.
 */
function knownPorts(facts: ContainerFacts): readonly Port[] {
  // The published ports of a shared network may belong to any of its containers.
  const published = facts.networkOwner ? [] : facts.published;
  const onlyPublished = facts.attachments.length === 0 && !facts.onHostNetwork && published.length > 0;
  const all = new Map<string, Port>();
  for (const { number, protocol } of [...(onlyPublished ? [] : facts.exposed), ...published])
    all.set(`${number}/${protocol}`, { number, protocol });
  return [...all.values()].toSorted((a, b) => a.number - b.number);
}

/** Returns the instances that have Traefik's tags. `given` has the fields without the defaults from Traefik's labels. */
function planRouted(
  facts: ContainerFacts,
  options: ServiceOptions,
  fields: Fields,
  port: Port | undefined,
  given: ServiceFields,
  locate: () => Place,
): Plan {
  const { tenant } = options;
  const needsPlace = !allServicesHave(facts, urlSetting);
  const network = fields.get("network") ?? facts.attachments[0]?.network ?? "";
  if (needsPlace) assertRoutable(facts, port !== undefined, options.isInternal?.(network) ?? false);
  const place =
    needsPlace || given.isNamed || facts.attachments.length > 0 ? locate() : { address: "", port: 0 };
  const { tags, twin, problems } = planRoute(facts, {
    name: fields.get("name") ?? "",
    scoped: (name) => (tenant ? nameInTenant(tenant, name) : name),
    attachment: place.attachment,
    port: port?.number,
    isPortChosen: given.common.has("port") || [...given.byPort.values()].some((own) => own.has("name")),
    hasRoutingTags: /traefik\.\w+\.(routers|services)\./i.test(fields.get("tags") ?? ""),
    outerPort: (number, protocol) => outerPort(facts, place, { number, protocol }, options.nodeAddress),
  });
  const first = planService(facts, options, fields, port, place, tags);
  const twinFields = twin && new Map([...fields, ["name", twin.name], ["id", `${first.serviceId}:traefik`]]);
  const all = twinFields ? [first, planService(facts, options, twinFields, port, place, twin.tags)] : [first];
  return {
    registrations: given.isNamed ? all : all.map((each) => ({ ...each, hidesOutput: true })),
    problems,
  };
}

function planService(
  facts: ContainerFacts,
  options: ServiceOptions,
  fields: Fields,
  port: Port | undefined,
  { address, port: number, attachment, further = [] }: Place,
  traefikTags?: readonly string[],
): Registration {
  const { node, nodeAddress, tenant } = options;
  const name = fields.get("name") ?? "";
  const protocol = port?.protocol === "udp" ? ":udp" : "";
  const made = port ? `${node}:${facts.name}:${port.number}${protocol}` : `${node}:${facts.name}`;
  const id = fields.get("id") || made;
  const serviceId = tenant ? nameInTenant(tenant, id) : id;
  if (!tenant) assertNoTenantPrefix(name, fields.get("id") ?? "", options.known?.tenancy);
  // Refused here, because the container's end would otherwise deregister the record that has this ID.
  const reserved = reservedUse({ id: serviceId, name, kind: "" });
  if (reserved)
    throw new FabricError("REGISTRAR_LABEL_INVALID", `register service ${JSON.stringify(name)}: ${reserved}`);
  truth(fields, "check.docker");
  const requested = checksOf(
    serviceId,
    fields,
    { address: address || nodeAddress, port: number },
    facts.health !== undefined,
  );
  const healthCheck = dockerCheckId(serviceId);
  const checks = traefikTags
    ? [...requested, runningCheck(serviceId, `${address || node}:${number}`)]
    : requested;
  const meta = [...fields].flatMap(([field, value]) =>
    field.startsWith("meta.") ? [[field.slice("meta.".length), value] as const] : [],
  );
  const definition = {
    id: serviceId,
    name,
    tags: [...splitTags(fields.get("tags") ?? ""), ...(traefikTags ?? [])],
    address,
    port: number,
    meta: withoutTenantMeta(Object.fromEntries(meta)),
    ...(attachment && { taggedAddresses: taggedAddresses(attachment, further, number) }),
    checks: withinScope(checks, facts, options),
    ...(checks.some(({ id }) => id === healthCheck) && { healthCheck }),
  };
  return seal(facts, options, "service", tenant ? serviceInTenant(definition, tenant) : definition);
}

function planNames(facts: ContainerFacts, options: PlanOptions): readonly Registration[] {
  const project = projectOf(facts.labels)?.slice(0, containerNameCharsMax);
  const ofService = swarmNames(facts.labels).map((name) => name.toLowerCase());
  const balancedAs = facts.task?.isBalanced ? ofService[0] : undefined;
  const isReady = (facts.health?.status ?? "healthy") === "healthy";
  return facts.attachments.flatMap(({ network, addresses, names, addedName, serviceAliases = [] }) =>
    names.flatMap((name) => {
      const isShared = ofService.includes(name) || serviceAliases.includes(name);
      if (isShared && !isReady) return [];
      const meta = {
        ...(project && { [projectMeta]: project }),
        ...(isShared && balancedAs && { [balancedAsMeta]: balancedAs }),
        ...(name === balancedAs && addressRequest),
      };
      return addresses.map((address) => ({
        ...seal(facts, options, "name", {
          id: `container:${facts.id.slice(0, 12)}:${address}:${name}`,
          name: containerServiceName(name, network),
          kind: containerNameKind,
          ...(name === facts.name.toLowerCase() && { tags: [primaryNameTag] }),
          ...(name === addedName && { tags: [addedNameTag] }),
          ...(isShared && facts.task && { tags: [taskNameTag] }),
          ...(Object.keys(meta).length > 0 && { meta }),
          address,
        }),
        ...(isShared && { isOfSwarmService: true as const }),
      }));
    }),
  );
}

/**
 * Marks a registration as the registrar's. The digest shows whether the same one is already registered, also
 * after a restart of the agent.
 */
function seal(
  facts: ContainerFacts,
  { engineId }: PlanOptions,
  kind: Registration["kind"],
  { healthCheck, ...requested }: ServiceDefinition & { readonly id: string; readonly healthCheck?: string },
): Registration {
  const mark = { [registrarMeta.source]: `docker:${engineId}`, [registrarMeta.container]: facts.id };
  const definition = { ...requested, meta: { ...requested.meta, ...mark } };
  const digest = createHash("sha256").update(JSON.stringify(definition)).digest("hex").slice(0, 16);
  return {
    serviceId: requested.id,
    kind,
    digest,
    definition: { ...definition, meta: { ...definition.meta, [registrarMeta.digest]: digest } },
    ...(healthCheck !== undefined && { healthCheck }),
  };
}

/** Returns the addresses of a service by family, with Consul's keys, and those in its further networks. */
function taggedAddresses(main: Attachment, further: readonly Attachment[], port: number) {
  return Object.fromEntries([
    ...main.addresses.map((address) => [
      familyOf(address) === 4 ? "lan_ipv4" : "lan_ipv6",
      { address, port },
    ]),
    ...further.flatMap(({ network, addresses }) =>
      addresses.map((address) => [furtherAddressTag(network, address), { address, port }]),
    ),
  ]);
}

/** Splits at commas; `\,` is a literal comma. */
function splitTags(text: string): readonly string[] {
  return text
    .split(/(?<!\\),/)
    .map((tag) => tag.replaceAll("\\,", ",").trim())
    .filter((tag) => tag !== "");
}
