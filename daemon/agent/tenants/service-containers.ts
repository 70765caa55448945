/**
 * Finds the container of a tenant behind a service that names the node's address, as Nomad's services do by default. Such a
 * service is registered at the container's own address, so it never leads to the next owner of the published port.
 *
 * A published port tells the container. Nomad's services also have their allocation in their ID, which the author of a job
 * cannot choose, so they are found without a published port too.
 *
 * A tenant cannot publish the port of a service of the operator either, so the order of the two does not matter.
 */

import { networkInterfaces } from "node:os";
import {
  type ComponentStatus,
  type ContainerTarget,
  loadCheckTargets,
  problemRows,
  type ServiceContainers,
} from "../../../api/index.ts";
import { familyOf, type Ip, isIp, isLoopback, parseIp } from "../../../base/addr/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { type Fault, faultOf } from "../../../base/errors/index.ts";
import type { OwnedProblem, Problem } from "../../../base/problems/index.ts";
import type { Tenancy } from "../../../base/tenancy/index.ts";
import type { PublishedPort } from "../../../overlay/index.ts";
import type { EndpointService, PortClaimant, ReservedPorts } from "../../../plugins/index.ts";
import {
  type AgentState,
  type CheckDefinition,
  isInternal,
  nomadIdPrefix,
  type ServiceRecord,
  sentAddressOf,
  tenantMeta,
} from "../../../registry/index.ts";
import type { Log } from "../../process/log.ts";
import type { DataplaneHooks } from "../dataplane/hooks.ts";

export interface NodeContainersOptions {
  readonly state: AgentState;
  readonly dataplane: {
    readonly view: { readonly tenancy: Tenancy };
    readonly endpoints: Pick<EndpointService, "list" | "published">;
  };
  readonly underlay: { readonly addresses: readonly Ip[] };
  readonly hooks: readonly Pick<DataplaneHooks, "published">[];
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly log: Pick<Log, "warn">;
}

/** Refused services of running allocations that a node remembers for `heddle tenant show`, per tenant. */
const refusalsMax = 16;
const problemsShownMax = 5;
/** Nomad repeats a refused registration twice per minute. Only its silence tells the end of a job without a container here. */
const refusalLastsMs = 90_000;

export class NodeContainers implements ServiceContainers {
  readonly #options: NodeContainersOptions;
  /** By ID of the service. */
  readonly #refusals = new Map<string, { readonly problem: OwnedProblem; readonly lasts: () => boolean }>();

  constructor(options: NodeContainersOptions) {
    this.#options = options;
  }

  ownerOf(serviceId: string): string | undefined {
    return this.#tenancy.ofAddress(this.#allocationAddresses(serviceId)[0]);
  }

  behind(serviceId: string, address: string, port: number): ContainerTarget | undefined {
    const own = this.#allocationAddresses(serviceId);
    const ports = this.published().filter(
      ({ hostPort, ip }) => hostPort === port && (own.length === 0 || own.includes(ip)),
    );
    const hosts = own.length + ports.length > 0 ? this.#hostsOf(address) : [];
    // A service has no protocol. A port of UDP alone says nothing about its owner, whose program may listen on TCP.
    const reached = hosts.flatMap((host) => ports.filter((each) => leadsTo(host, each)));
    const found =
      reached.find(({ protocol }) => protocol === "tcp") ?? (own.length > 0 ? reached[0] : undefined);
    const ip =
      found?.ip ?? hosts.flatMap((host) => own.filter((each) => familyOf(each) === familyOf(host)))[0];
    const tenant = this.#tenancy.ofAddress(ip);
    return ip && tenant !== undefined ? { tenant, address: ip, port: found?.port ?? port } : undefined;
  }

  published(): readonly PublishedPort[] {
    const { dataplane, hooks } = this.#options;
    return [...dataplane.endpoints.published(), ...hooks.flatMap((part) => part.published?.() ?? [])];
  }

  noteOutcome(serviceId: string, refusal?: unknown, tenant = this.ownerOf(serviceId)): void {
    this.#refusals.delete(serviceId);
    if (refusal === undefined || tenant === undefined) return;
    if (this.problems().filter((each) => each.tenant === tenant).length >= refusalsMax) return;
    const { summary, fix = "correct the service in its job" }: Fault = faultOf(refusal);
    const { clock } = this.#options;
    const untilMs = clock.monotonicMs() + refusalLastsMs;
    const lasts =
      this.ownerOf(serviceId) === undefined
        ? () => clock.monotonicMs() < untilMs
        : () => this.ownerOf(serviceId) !== undefined;
    this.#refusals.set(serviceId, { problem: { tenant, summary, fix }, lasts });
  }

  /** Nomad only logs a refusal, where the team cannot read it. */
  problems(): readonly OwnedProblem[] {
    for (const [id, { lasts }] of this.#refusals) if (!lasts()) this.#refusals.delete(id);
    return [...this.#refusals.values()].map(({ problem }) => problem);
  }

  /** Reports the services that came before the rule, or from a file. Nobody would register those again. */
  components(): readonly ComponentStatus[] {
    const problems = this.#options.state.services().flatMap((service): Problem | [] => {
      const { id, address, port } = service;
      const target = isOperators(service) && port > 0 && this.behind(id, address, port);
      if (!target) return [];
      return { code: "port-published-twice", facts: { kind: "service", id, port, tenant: target.tenant } };
    });
    return problemRows("tenant ports", problems.slice(0, problemsShownMax));
  }

  /** A tenant's container would get the clients of the operator's service at the same port. */
  reservedPorts({ network, containerId }: PortClaimant): ReservedPorts {
    const services = this.#tenancy.ofNetwork(network) === undefined ? [] : this.#options.state.services();
    const others = services.filter((each) => isOperators(each) && allocationOf(each.id) !== containerId);
    return (port) => {
      const isTaken = others.some(
        (each) =>
          [each, ...(each.ports ?? [])].some((named) => named.port === port.hostPort) &&
          this.#hostsOf(each.address).some((host) => leadsTo(host, port)),
      );
      return isTaken ? "a registered service" : undefined;
    };
  }

  /**
   * Follows a change of the containers. A service moves with its published port to another container of its tenant. A service
   * of Nomad that an earlier release has given to the operator is removed, and Nomad registers it again within 30 s.
   */
  async follow(): Promise<void> {
    // A full disk refuses the write, and the next pass of the reconciler repeats it.
    await this.#follow().catch((error: unknown) =>
      this.#options.log.warn({ error }, "apply a change of containers to the services of tenants"),
    );
  }

  async #follow(): Promise<void> {
    const { state, log } = this.#options;
    for (const { id } of state.services()) {
      const service = state.service(id);
      if (!service) continue;
      const sent = sentAddressOf(service);
      if (sent) {
        const target = this.behind(id, sent.address, sent.port);
        if (target && target.tenant === this.#tenancy.ofName(service.name)) await this.#move(service, target);
      } else if (id.startsWith(nomadIdPrefix) && !(tenantMeta.record in service.meta)) {
        if (!this.ownerOf(id) && !this.behind(id, service.address, service.port)) continue;
        log.warn({ service: id }, "deregistering a tenant's service that was registered as the operator's");
        await state.deregisterService(id);
      }
    }
  }

  get #tenancy(): Tenancy {
    return this.#options.dataplane.view.tenancy;
  }

  async #move(service: ServiceRecord, { address, port }: ContainerTarget): Promise<void> {
    const { state } = this.#options;
    if (address === service.address && port === service.port) return;
    const moved = (host: string, old: number) =>
      host === service.address ? { address, port: old === service.port ? port : old } : undefined;
    const { withTarget } = await loadCheckTargets();
    const checks = state
      .checks()
      .filter(({ record }) => record.serviceId === service.id)
      .map(({ record: { id, name, status, output }, definition }): CheckDefinition => {
        return { ...definition, id, name, status, output, probe: withTarget(definition.probe, moved) };
      });
    if (state.service(service.id) === service)
      await state.registerService({ ...service, address, port, checks }, true);
  }

  /** Nomad passes the ID of an allocation to CNI as that of the container. */
  #allocationAddresses(serviceId: string): readonly Ip[] {
    const allocation = allocationOf(serviceId);
    return (allocation === undefined ? [] : this.#options.dataplane.endpoints.list()).flatMap((each) =>
      each.phase === "attached" && each.request.containerId === allocation
        ? each.addresses.map(({ ip }) => ip)
        : [],
    );
  }

  /** Returns the addresses of this node that a service's address stands for; none if it is that of another machine. */
  #hostsOf(address: string): readonly Ip[] {
    const underlay = this.#options.underlay.addresses;
    if (address === "") return underlay;
    const text = address === "localhost" ? "127.0.0.1" : address;
    if (!isIp(text)) return [];
    const ip = parseIp(text);
    if (isLoopback(ip) || underlay.includes(ip)) return [ip];
    if (this.#tenancy.ofAddress(ip) !== undefined) return [];
    const isLocal = Object.values(networkInterfaces()).some((all) =>
      all?.some((each) => each.address === ip),
    );
    return isLocal ? [ip] : [];
  }
}

function isOperators(service: ServiceRecord): boolean {
  return !isInternal(service) && !(tenantMeta.record in service.meta);
}

function allocationOf(serviceId: string): string | undefined {
  return /^_nomad-task-([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})-/.exec(serviceId)?.[1];
}

function leadsTo(host: Ip, { hostIp, ip }: PublishedPort): boolean {
  return familyOf(host) === familyOf(ip) && (hostIp ?? host) === host;
}
