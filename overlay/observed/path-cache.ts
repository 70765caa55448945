/**
 * The underlay path to each remote node. The kernel decides it, so policy routing and VRFs are respected, once
 * per address instead of once per pass (path-lookup.ts). The cache is cleared when a link
 * that may carry a path changes, or an address or route that is not Heddle's. It has one entry per underlay address of the desired
 * remotes.
 */
import { isDeepStrictEqual } from "node:util";
import type { Ip } from "../../base/addr/index.ts";
import type { Kernel, RoutePath } from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
import { lookUpPaths } from "./path-lookup.ts";

export class PathCache {
  #state = "";
  #paths = new Map<Ip, RoutePath | undefined>();
  #remotes: NodeDesired["remotes"] | undefined;
  #answer: ReadonlyMap<Ip, RoutePath> = new Map();

  /**
   * Returns the paths to the underlay addresses of all remotes, as the identical map while nothing changes.
   * Clears the cache when `state` differs from the last call.
   */
  async paths(
    kernel: Kernel,
    desired: Pick<NodeDesired, "remotes">,
    state: string,
  ): Promise<ReadonlyMap<Ip, RoutePath>> {
    if (state === this.#state && isDeepStrictEqual(desired.remotes, this.#remotes)) {
      // A part of the agent may build equal remotes for each desired state.
      this.#remotes = desired.remotes;
      return this.#answer;
    }
    const known = state === this.#state ? this.#paths : new Map<Ip, RoutePath | undefined>();
    const next = new Map<Ip, RoutePath | undefined>();
    const unknown: Ip[] = [];
    for (const { underlay } of desired.remotes)
      for (const ip of underlay)
        if (known.has(ip)) next.set(ip, known.get(ip));
        else unknown.push(ip);
    await lookUpPaths(kernel, unknown, next);
    const answer = new Map<Ip, RoutePath>();
    for (const [ip, path] of next) if (path) answer.set(ip, path);
    this.#state = state;
    this.#paths = next;
    this.#remotes = desired.remotes;
    this.#answer = answer;
    return answer;
  }
}
