/**
 * The CNI plugin: each call returns one answer and never throws. As main plugin it creates the interface; as
 * `ipam` of another plugin (Debian's bridge, ptp) it provides only addresses.
 *
 * Source: https://github.com/containernetworking/cni/blob/spec-v1.1.0/SPEC.md
 */

import { cidrFamily } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { isDefect, reportDefect } from "../../base/defects/index.ts";
import { FabricError, isFabricError, messageOf } from "../../base/errors/index.ts";
import { containerName, isPodmanRequest } from "../endpoint/container-name.ts";
import { withinDeadline } from "../endpoint/deadline.ts";
import type { AttachRequest, CompleteEndpoint, EndpointRef, PodmanSettings } from "../endpoint/endpoint.ts";
import { endpointLimits } from "../endpoint/options.ts";
import type { AddressSource } from "../endpoint/ports.ts";
import type { EndpointService } from "../endpoint/service.ts";
import { type CniAnswer, successAnswer } from "./answer.ts";
import {
  type CniConfig,
  isDelegated,
  parseConfig,
  parseVersion,
  requestedAddresses,
  requestedMac,
  versionOf,
} from "./config.ts";
import { isNodeGateway, withGateways } from "./delegated.ts";
import { type CniCommand, type CniEnvironment, parseEnvironment } from "./environment.ts";
import { failureAnswer, unavailableAnswer } from "./failure.ts";
import { labelsOf } from "./labels.ts";
import { type ListOptions, markList, networkOfList } from "./list-network.ts";
import { podmanDns } from "./podman-dns.ts";
import { portRequests } from "./port-mappings.ts";
import { parseRequest } from "./request.ts";
import { addressResult, checkPrevious, interfaceResult, previousResult, stillRouted } from "./result.ts";
import { type CniVersion, isAtLeast, newestCniVersion, versionResult } from "./version.ts";

export interface CniPluginOptions extends ListOptions {
  readonly endpoints: EndpointService;
  readonly addresses: Pick<AddressSource, "assertCanAllocate">;
  readonly clock: Clock;
  /** Asks podman about a container, whose labels it does not pass. */
  readonly podmanSettings?: ((request: AttachRequest) => Promise<PodmanSettings>) | undefined;
  /** For CHECK and STATUS; default: that of the endpoint service. */
  readonly deadlineMs?: number;
  /** Called after every call, for the log and metrics. */
  readonly onAnswer?: (call: AnsweredCall) => void;
  /** Resolves when the packet filter accepts the pools of `delegatedPools` from links of other plugins. */
  readonly onDelegated?: () => Promise<void>;
}

export interface AnsweredCall {
  /** Undefined when the call had none. */
  readonly command: CniCommand | undefined;
  readonly containerId: string;
  readonly ifname: string;
  readonly durationMs: number;
  /** Undefined for success. */
  readonly error: unknown;
}

/** RFC 8200 section 5. */
const ipv6MtuMin = 1280;
/** CHECK is repeated while kernel state converges. */
const checkAttempts = 4;
const checkPauseMs = 100;

export class CniPlugin {
  readonly #options: CniPluginOptions;

  constructor(options: CniPluginOptions) {
    this.#options = options;
  }

  /** `request` has the format of request.ts. */
  async answer(request: Uint8Array): Promise<CniAnswer> {
    const startMs = this.#options.clock.monotonicMs();
    let version: CniVersion = newestCniVersion;
    let environment: CniEnvironment | undefined;
    let failure: unknown;
    try {
      const { variables, stdin } = parseRequest(request);
      version = versionOf(stdin) ?? newestCniVersion;
      environment = parseEnvironment(variables);
      return await this.#run(environment, stdin, version);
    } catch (error) {
      failure = error;
      if (isDefect(error)) reportDefect("answer a CNI call", error);
      const refused = isFabricError(error) && error.code.startsWith("CNI_");
      const unavailable = environment?.command === "STATUS" && !refused;
      return unavailable ? unavailableAnswer(version, error) : failureAnswer(version, error);
    } finally {
      this.#options.onAnswer?.({
        command: environment?.command,
        containerId: environment?.containerId ?? "",
        ifname: environment?.ifname ?? "",
        durationMs: this.#options.clock.monotonicMs() - startMs,
        error: failure,
      });
    }
  }

  async #run(environment: CniEnvironment, stdin: Uint8Array, version: CniVersion): Promise<CniAnswer> {
    const { command } = environment;
    switch (command) {
      case "VERSION":
        return successAnswer(versionResult(version));
      case "ADD":
        return successAnswer(await this.#add(environment, parseConfig(stdin)));
      case "DEL":
        parseVersion(stdin);
        // A container that the previous release has attached has left no mark yet.
        await this.#mark(environment, stdin).catch(() => undefined);
        await this.#options.endpoints.detach(environment);
        return successAnswer();
      case "CHECK":
        await this.#inTime("check the container", this.#check(environment, parseConfig(stdin)));
        return successAnswer();
      case "STATUS":
        await this.#inTime(
          "check whether a container can be added",
          this.#status(parseConfig(stdin)),
          endpointLimits.statusDeadlineMs,
        );
        return successAnswer();
      case "GC":
        await this.#collect(parseConfig(stdin));
        return successAnswer();
      default:
        return command satisfies never;
    }
  }

  async #add(environment: CniEnvironment, config: CniConfig): Promise<object> {
    const { endpoints } = this.#options;
    const { containerId, ifname } = environment;
    const delegated = isDelegated(config);
    const network = await networkOfList(this.#options, config);
    if (!delegated && config.prevResult) {
      throw new FabricError(
        "CNI_CONFIG_INVALID",
        "add the container: the configuration has a prevResult, but Heddle creates the interface; put Heddle first in the list of plugins",
      );
    }
    if (!delegated) this.#requireMtu(config, network);
    const given = config.runtimeConfig?.aliases;
    const aliases = Array.isArray(given) ? given : given?.[config.name];
    const request: AttachRequest = {
      containerId,
      ifname,
      network,
      origin: { plugin: "cni", name: config.name },
      addresses: requestedAddresses(config, environment),
      ...(Array.isArray(aliases) && { aliases }),
      labels: labelsOf(config, environment),
      form: delegated ? { kind: "addresses" } : interfaceForm(config, environment),
    };
    const podman = !delegated && isPodmanRequest(request) && (await this.#options.podmanSettings?.(request));
    const endpoint = await endpoints.attach({ ...request, ...(podman && { podman }) });
    await markList(this.#options, config, network);
    if (!endpoint.link) return this.#delegatedResult(config, endpoint);
    const dns = config.dns ?? dnsOf(request, endpoint.link.gateways);
    return interfaceResult(config.cniVersion, endpoint.link, dns);
  }

  async #delegatedResult(config: CniConfig, endpoint: CompleteEndpoint): Promise<object> {
    const addresses = await withGateways(this.#options, endpoint);
    await this.#options.onDelegated?.();
    return addressResult(config.cniVersion, addresses, config.ipam?.routes, config.dns ?? {});
  }

  /** Retries for a short time, because a reconciliation may be in progress. */
  async #check(environment: CniEnvironment, config: CniConfig): Promise<void> {
    const { endpoints, clock } = this.#options;
    requireVersion(config, "CHECK", "0.4.0");
    const previous = () => previousResult(config);
    for (let attempt = 1; ; attempt++) {
      try {
        const { addresses, link } = await endpoints.check(environment, (made) =>
          stillRouted(made, previous()),
        );
        const ips = addresses.map(({ ip }) => ip);
        return checkPrevious(previous(), ips, link);
      } catch (error) {
        if (attempt === checkAttempts || !isFabricError(error, "OVERLAY_ENDPOINT_DRIFT")) throw error;
        await clock.sleep(checkPauseMs);
      }
    }
  }

  async #status(config: CniConfig): Promise<void> {
    const { addresses, endpoints } = this.#options;
    requireVersion(config, "STATUS", "1.1.0");
    await addresses.assertCanAllocate(await networkOfList(this.#options, config));
    await endpoints.assertWritable();
  }

  /** Removes endpoints that CNI created under this network name and that the runtime does not list. */
  async #collect(config: CniConfig): Promise<void> {
    requireVersion(config, "GC", "1.1.0");
    const { "cni.dev/attachments": older, "cni.dev/valid-attachments": valid = older } = config;
    if (valid === undefined) {
      throw new FabricError(
        "CNI_CONFIG_INVALID",
        "collect garbage: cni.dev/valid-attachments is missing; add it, otherwise every container would be removed",
      );
    }
    // libcni writes null for a network without containers.
    const keep = new Set(
      (valid ?? []).map(({ containerID, ifname }) => keyOf({ containerId: containerID, ifname })),
    );
    const { endpoints } = this.#options;
    const stale = endpoints
      .list()
      .map(({ request }) => request)
      .filter(({ origin }) => origin.plugin === "cni" && origin.name === config.name)
      .filter((request) => !isNodeGateway(request) && !keep.has(keyOf(request)));
    const errors = await endpoints.detachAll(stale);
    if (errors.length === 0) return;
    const messages = errors.map((error) => messageOf(error));
    throw new FabricError(
      "CNI_GC_INCOMPLETE",
      `collect garbage: ${errors.length} of ${stale.length} endpoints could not be removed; try again: ${messages.slice(0, 3).join("; ")}`,
      { details: { errors: messages.slice(0, 16) } },
    );
  }

  async #mark(ref: EndpointRef, stdin: Uint8Array): Promise<void> {
    const network = this.#options.endpoints.get(ref)?.request.network;
    if (network) await markList(this.#options, parseConfig(stdin), network);
  }

  /** @throws CNI_CONFIG_INVALID for an MTU below IPv6's minimum, in a network with IPv6 */
  #requireMtu({ mtu = ipv6MtuMin }: CniConfig, name: string): void {
    const pools = this.#options.networks.network(name)?.pools ?? [];
    if (mtu >= ipv6MtuMin || pools.every(({ cidr }) => cidrFamily(cidr) === 4)) return;
    throw new FabricError(
      "CNI_CONFIG_INVALID",
      `add the container: mtu ${mtu} is too small for IPv6, which network "${name}" has; use ${ipv6MtuMin} or more`,
    );
  }

  /** Applies the deadline. ADD and DEL have the endpoint service's own deadline, GC has one per endpoint. */
  #inTime<T>(what: string, work: Promise<T>, defaultMs = endpointLimits.deadlineMs): Promise<T> {
    const { clock, deadlineMs = defaultMs } = this.#options;
    return withinDeadline(clock, deadlineMs, what, work);
  }
}

function dnsOf(request: AttachRequest, gateways: readonly string[]): object {
  const [server] = gateways;
  // The name of a pod of Kubernetes begins with its namespace.
  const isPodman = containerName(request) === request.labels?.["K8S_POD_NAME"];
  return server && isPodman ? podmanDns(server, request.network) : { nameservers: gateways.slice(0, 1) };
}

/** @throws CNI_CONFIG_INVALID */
function interfaceForm(config: CniConfig, environment: CniEnvironment): AttachRequest["form"] {
  const { mtu, isDefaultGateway, runtimeConfig } = config;
  const mac = requestedMac(config, environment);
  const ports = portRequests(runtimeConfig?.portMappings ?? []);
  return {
    kind: "interface",
    netns: environment.netns,
    ...(mac && { mac }),
    ...(mtu && { mtu }),
    ...(isDefaultGateway !== undefined && { defaultRoute: isDefaultGateway ? "always" : "never" }),
    ...(ports.length > 0 && { ports }),
  };
}

function requireVersion({ cniVersion }: CniConfig, command: CniCommand, least: CniVersion): void {
  if (isAtLeast(cniVersion, least)) return;
  throw new FabricError(
    "CNI_VERSION_UNSUPPORTED",
    `run CNI ${command}: the command needs cniVersion ${least}, the configuration has ${cniVersion}`,
  );
}

function keyOf({ containerId, ifname }: EndpointRef): string {
  return `${containerId}/${ifname}`;
}
