/** Runs a second registrar on podman's socket, which speaks Docker's API, and collects the facts for the row `podman`. */

import { existsSync, realpathSync } from "node:fs";
import type { AgentBackend, ComponentStatus } from "../../../api/index.ts";
import { familyOf, type Ip } from "../../../base/addr/index.ts";
import type { OwnedProblem } from "../../../base/problems/index.ts";
import type { AgentContext, Dataplane, Owners } from "../../../daemon/agent/index.ts";
import { isPodmanRequest } from "../../../plugins/index.ts";
import { containerNameKind } from "../../../registry/index.ts";
import type { Store } from "../../../store/index.ts";
import type { OpenServices } from "../../open-access/agent/part.ts";
import type { NodePolicies } from "../../policy/agent/node-policies.ts";
import { bridgeAddresses } from "../bridge-addresses.ts";
import { EngineClient } from "../engine/engine-client.ts";
import type { DockerLabels } from "../registrar/docker-labels.ts";
import { ImageRequests } from "../registrar/image-requests.ts";
import { isOfPodman, podmanEngineId, seenBy } from "../registrar/owned.ts";
import { Registrar } from "../registrar/registrar.ts";
import { type PodmanFacts, podmanRows, podmanTenantProblems } from "./podman-rows.ts";

const socketPath = "/run/podman/podman.sock";

interface Needed {
  readonly node: string;
  readonly nodeAddress: () => Ip;
  readonly registry: AgentBackend;
  readonly dataplane: Dataplane;
  readonly journal: Store;
  readonly access: OpenServices;
  readonly labels: Pick<DockerLabels, "learnMembers">;
  readonly onTenants: (listener: () => void) => void;
  readonly policies: Pick<NodePolicies, "all">;
}

class PodmanEngine extends EngineClient {
  override async id(): Promise<string> {
    return podmanEngineId;
  }
}

export class NodePodman {
  readonly #needed: Needed;
  readonly #engine: EngineClient;
  /** Undefined with `--no-docker`, and if the registrar of `--docker` follows podman. */
  readonly #registrar: Registrar | undefined;

  static async open(context: AgentContext, needed: Needed): Promise<NodePodman> {
    const podman = new NodePodman(context, needed);
    const { registry } = needed;
    if (podman.#registrar) await podman.#registrar.start();
    else for (const { id } of registry.services().filter(isOfPodman)) await registry.deregisterService(id);
    return podman;
  }

  private constructor({ options, kernel, clock, log }: AgentContext, needed: Needed) {
    const { node, nodeAddress, registry, dataplane } = needed;
    const engine = new PodmanEngine({ socketPath, clock });
    this.#needed = needed;
    this.#engine = engine;
    if (options.docker === undefined || realPath(options.docker) === realPath(socketPath)) return;
    this.#registrar = new Registrar({
      engine,
      registry: {
        services: () => seenBy("podman", registry.services()),
        // The endpoints provide the names, and know those of pods.
        async registerService(definition, replacing) {
          if (definition.kind !== containerNameKind) await registry.registerService(definition, replacing);
        },
        deregisterService: (id) => registry.deregisterService(id),
        setCheck: (id, status, output) => registry.setCheck(id, status, output),
      },
      networkOf: (ip) => dataplane.ipam.leaseAt(ip)?.network,
      isCutOff: () => false,
      onRunning: (running) => needed.labels.learnMembers("podman", running),
      bridgeAddresses: (signal) => bridgeAddresses(kernel, engine, nodeAddress(), signal),
      node,
      get nodeAddress() {
        return nodeAddress();
      },
      clock,
      images: new ImageRequests(engine, needed.journal, "podman"),
      readsVariables: options.registratorVariables ?? false,
      isOpen: needed.access.isOpen,
      copiesTraefikLabels: options.dockerTags === "traefik",
      known: () => dataplane.view,
      checkAccess: { scopeOf: () => options.containerChecks ?? "own" },
      isInternal: (network) => dataplane.view.networks.get(network)?.policy === "internal",
      log: (level, message, details) => log[level](details, `podman: ${message}`),
    });
    needed.access.add(this.#registrar);
    needed.onTenants(() => this.#registrar?.replan());
  }

  tenantProblems(owners: Owners): readonly OwnedProblem[] {
    return [...(this.#registrar?.tenantProblems() ?? []), ...podmanTenantProblems(owners, this.#facts())];
  }

  rows(): readonly ComponentStatus[] {
    return podmanRows(this.#facts());
  }

  #facts(): PodmanFacts {
    const { registry, dataplane, policies } = this.#needed;
    const registrar = this.#registrar;
    const attached = dataplane.endpoints
      .list()
      .flatMap((each) => (each.phase === "attached" && isPodmanRequest(each.request) ? each : []));
    const ipv6Only = new Set(attached.map(({ request }) => request.containerId));
    for (const { request, addresses } of attached)
      if (addresses.some(({ ip }) => familyOf(ip) === 4)) ipv6Only.delete(request.containerId);
    return {
      requests: attached.map(({ request }) => request),
      ipv6Only,
      policies: policies.all,
      services: registry.services().filter(isOfPodman).length,
      ...(registrar && { registrar: registrar.status() }),
    };
  }

  async close(): Promise<void> {
    await this.#registrar?.stop();
    this.#engine.close();
  }
}

/** The package podman-docker makes Docker's socket a link to podman's. */
function realPath(path: string): string {
  return existsSync(path) ? realpathSync(path) : path;
}
