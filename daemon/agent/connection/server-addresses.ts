/** The addresses of an agent's servers. Names are resolved in the background, and a failure keeps the previous result. */

import { lookup } from "node:dns/promises";
import { type Ip, isIp, isLoopback, parseIp } from "../../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { bgpLimits } from "../../../bgp/index.ts";
import { isSocket } from "../../../control/index.ts";

export class ServerAddresses {
  readonly #clock: Clock;
  readonly #byHost: Map<string, readonly Ip[]>;
  #dueMs: number | undefined;

  /** `servers` are `HOST:PORT` or `unix:PATH`. */
  constructor(servers: readonly string[], clock: Clock) {
    const remote = servers.filter((server) => !isSocket(server));
    this.#clock = clock;
    this.#byHost = new Map(remote.map((server) => [server.replace(/^\[|\]?:\d+$/g, ""), []]));
  }

  /** Only the first call waits for the name server. */
  async current(): Promise<readonly Ip[]> {
    const nowMs = this.#clock.monotonicMs();
    const dueMs = this.#dueMs;
    if (dueMs === undefined || nowMs >= dueMs) {
      this.#dueMs = nowMs + bgpLimits.serverLookupMs;
      const resolved = Promise.allSettled(this.#byHost.keys().map((host) => this.#resolve(host)));
      if (dueMs === undefined) await waitAtMost(this.#clock, bgpLimits.birdCheckMs, resolved);
    }
    return [...this.#byHost.values()].flat().filter((ip) => !isLoopback(ip));
  }

  async #resolve(host: string): Promise<void> {
    const addresses = (await lookup(host, { all: true })).map(({ address }) => address);
    this.#byHost.set(host, addresses.filter(isIp).map(parseIp));
  }
}
