/**
 * Keeps the routes of plan.ts in the containers that have an interface of another program. With CNI and netavark, these are the
 * containers that had a default route at their attachment. Docker's containers are reported by the registrar.
 *
 * Cost: a namespace is read only after a change of its container's interfaces, or of the fabric's networks.
 */
import { isDeepStrictEqual } from "node:util";
import { familyOf, type Ip } from "../../base/addr/index.ts";
import { Runner } from "../../base/clock/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { AgentContext } from "../../daemon/agent/index.ts";
import { applyAll, type Kernel } from "../../kernel/index.ts";
import type { NodeDesired } from "../../overlay/index.ts";
import { type FabricRanges, type Interface, planRoutes } from "./plan.ts";

interface Followed {
  readonly ips: readonly Ip[];
  /** The ranges for which it has its routes. */
  applied?: FabricRanges;
}

export class ContainerRoutes {
  readonly runner: Runner;
  readonly #kernel: Kernel;
  /** By the path of the namespace. */
  readonly #followed = new Map<string, Followed>();
  #ranges: FabricRanges = { networks: [] };

  constructor({ kernel, clock, log }: AgentContext, desired: () => NodeDesired | undefined) {
    const action = "route containers with a foreign default route into the fabric";
    const onFailure = (error: unknown) => log.warn({ error }, action);
    this.#kernel = kernel;
    this.runner = new Runner({ action, clock, pass: () => this.#pass(desired()), retryMs: 5000, onFailure });
  }

  /** Resolves when the process has its routes. A container that has lost its foreign interfaces loses the routes too. */
  async follow(pid: number, ips: readonly Ip[], hasForeignInterface: boolean): Promise<void> {
    const netns = `/proc/${pid}/ns/net`;
    if (!hasForeignInterface && !this.#followed.has(netns)) return;
    this.#followed.set(netns, { ips });
    this.runner.request();
    await this.runner.caughtUp();
  }

  async #pass(desired: NodeDesired | undefined): Promise<void> {
    if (!desired) return;
    const { networks, serviceRanges = [], endpoints } = desired;
    if (!isDeepStrictEqual(this.#ranges, { networks, serviceRanges }))
      this.#ranges = { networks, serviceRanges };
    for (const [netns, own] of Map.groupBy(endpoints, (each) => each.netns)) {
      if (!own.some(({ routing }) => routing?.rules.length)) continue;
      const ips = own.flatMap(({ addresses }) => addresses);
      if (!isDeepStrictEqual(this.#followed.get(netns)?.ips, ips)) this.#followed.set(netns, { ips });
    }
    const byIp = new Map(endpoints.flatMap((each) => each.addresses.map((ip) => [ip, each] as const)));
    const errors: unknown[] = [];
    for (const [netns, followed] of [...this.#followed]) {
      const interfaces = [...new Set(followed.ips.flatMap((ip) => byIp.get(ip) ?? []))];
      if (interfaces.length === 0 && this.#followed.get(netns) === followed) this.#followed.delete(netns);
      if (interfaces.length === 0 || followed.applied === this.#ranges) continue;
      try {
        await this.#apply(netns, interfaces);
      } catch (error) {
        // A container without a namespace has ended.
        if (!isFabricError(error) || error.code !== "KERNEL_NO_NETNS") {
          errors.push(error);
          continue;
        }
      }
      followed.applied = this.#ranges;
    }
    if (errors.length > 0) throw errors[0];
  }

  async #apply(netns: string, interfaces: readonly Interface[]): Promise<void> {
    const container = await this.#kernel.inside(netns);
    try {
      const addresses = await container.addresses();
      for (const family of new Set(interfaces.flatMap(({ gateways }) => gateways.map(familyOf)))) {
        const [routes, rules] = await Promise.all([container.routes({ family }), container.rules(family)]);
        await applyAll(container, planRoutes(this.#ranges, interfaces, { family, addresses, routes, rules }));
      }
    } finally {
      container.close();
    }
  }
}
