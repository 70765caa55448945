/**
 * Keeps the routes of plan.ts in the containers that have several interfaces. With CNI and netavark, these are the
 * containers that had a default route at their attachment. Docker's containers are reported by the registrar.
 *
 * Cost: a namespace is read only after a change of its container's interfaces, or of the fabric's networks.
 */
import { isDeepStrictEqual } from "node:util";
import { familyOf, type Ip, rangeSamples } from "../../base/addr/index.ts";
import { Runner } from "../../base/clock/index.ts";
import { isFabricError } from "../../base/errors/index.ts";
import type { Problem } from "../../base/problems/index.ts";
import type { AgentContext } from "../../daemon/agent/index.ts";
import { applyAll, chosenRoute, type Kernel, mainTable } from "../../kernel/index.ts";
import type { AttachedEndpoint, NodeDesired } from "../../overlay/index.ts";
import { type FabricRanges, type Interface, type Observed, planRoutes, routedWays } from "./plan.ts";

interface Followed {
  readonly ips: readonly Ip[];
  /** The ranges for which it has its routes. */
  applied?: FabricRanges;
  problems?: readonly Problem[];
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

  get problems(): Problem[] {
    return [...this.#followed.values()].flatMap(({ problems = [] }) => problems);
  }

  /** Resolves when the process has its routes. */
  async follow(pid: number, ips: readonly Ip[]): Promise<void> {
    this.#followed.set(`/proc/${pid}/ns/net`, { ips });
    this.runner.request();
    await this.runner.caughtUp();
  }

  /** Resolves when the container of a new interface has its routes. The desired state does not have that interface yet. */
  async prepare(endpoint: AttachedEndpoint, desired: NodeDesired): Promise<void> {
    const { netns, hostIfname } = endpoint;
    const others = desired.endpoints.filter((each) => each.netns === netns && each.hostIfname !== hostIfname);
    await this.runner.caughtUp();
    await this.#apply(netns, [...others, endpoint], desired);
  }

  async #pass(desired: NodeDesired | undefined): Promise<void> {
    if (!desired) return;
    const { networks, serviceRanges = [], routedRanges = [], endpoints } = desired;
    const ranges = { networks, serviceRanges, routedRanges };
    if (!isDeepStrictEqual(this.#ranges, ranges)) this.#ranges = ranges;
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
        followed.problems = await this.#apply(netns, interfaces, this.#ranges);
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

  async #apply(netns: string, interfaces: readonly Interface[], ranges: FabricRanges): Promise<Problem[]> {
    const container = await this.#kernel.inside(netns);
    try {
      const addresses = await container.addresses();
      const problems: Problem[] = [];
      for (const family of new Set(interfaces.flatMap(({ gateways }) => gateways.map(familyOf)))) {
        const [routes, rules] = await Promise.all([container.routes({ family }), container.rules(family)]);
        const observed = { family, addresses, routes, rules };
        await applyAll(container, planRoutes(ranges, interfaces, observed));
        problems.push(...(await this.#takenRanges(container, interfaces, observed)));
      }
      return problems;
    } finally {
      container.close();
    }
  }

  /** Asks the container's kernel, because a subnet of another interface precedes both the default route and ours. */
  async #takenRanges(
    container: Kernel,
    interfaces: readonly Interface[],
    observed: Observed,
  ): Promise<Problem[]> {
    const problems: Problem[] = [];
    const prefixes = observed.routes.flatMap(({ table, to }) => (table === mainTable ? to : []));
    const own = new Set(observed.addresses.map(({ ip }) => ip));
    for (const { range, admitted } of routedWays(this.#ranges, interfaces, observed))
      for (const address of rangeSamples(range, prefixes, own)) {
        const path = await chosenRoute(container, address);
        if (admitted.some(({ link }) => link === path?.linkIndex)) continue;
        problems.push({
          code: "route-range-taken",
          facts: { kind: "container", range, address, client: admitted[0].ip },
        });
        break;
      }
    return problems;
  }
}
