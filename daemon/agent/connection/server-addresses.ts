/** The addresses of an agent's servers. Names are resolved in the background, and a failure keeps the previous result. */

import { lookup } from "node:dns/promises";
import { type Ip, isIp, isLoopback, parseIp } from "../../../base/addr/index.ts";
import { type Clock, waitAtMost } from "../../../base/clock/index.ts";
import { bgpLimits } from "../../../bgp/index.ts";
import { isSocket, splitHostPort } from "../../../control/index.ts";

export class ServerAddresses {
  readonly #clock: Clock;
  readonly #servers: () => readonly string[];
  #byHost = new Map<string, readonly Ip[]>();
  #dueMs = 0;

  /** `servers` returns addresses such as `HOST:PORT` and `unix:PATH`. */
  constructor(servers: () => readonly string[], clock: Clock) {
    this.#servers = servers;
    this.#clock = clock;
  }

  /** Only a call that finds a new server waits for the name server. */
  async current(): Promise<readonly Ip[]> {
    const nowMs = this.#clock.monotonicMs();
    const hosts = this.#servers().flatMap((server) => (isSocket(server) ? [] : splitHostPort(server).host));
    const hasNew = hosts.some((host) => !this.#byHost.has(host));
    this.#byHost = new Map(hosts.map((host) => [host, this.#byHost.get(host) ?? []]));
    if (hasNew || nowMs >= this.#dueMs) {
      this.#dueMs = nowMs + bgpLimits.serverLookupMs;
      const resolved = Promise.allSettled(this.#byHost.keys().map((host) => this.#resolve(host)));
      if (hasNew) await waitAtMost(this.#clock, bgpLimits.birdCheckMs, resolved);
    }
    return [...this.#byHost.values()].flat().filter((ip) => !isLoopback(ip));
  }

  async #resolve(host: string): Promise<void> {
    const addresses = (await lookup(host, { all: true })).map(({ address }) => address);
    this.#byHost.set(host, addresses.filter(isIp).map(parseIp));
  }
}
