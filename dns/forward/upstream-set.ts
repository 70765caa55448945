/**
 * The upstream name servers by name: those of a matching stub zone, otherwise those of the longest matching zone. The
 * lists of servers are inputs that change at runtime; servers that are removed from them are closed.
 */
import type { NameServer } from "../client/exchange.ts";
import type { EdnsOption } from "../wire/message.ts";
import { lowerName } from "../wire/name.ts";
import type { UpstreamFailure } from "./failure-evidence.ts";
import { Upstream, type UpstreamOptions } from "./upstream.ts";

export interface ForwardZone {
  /** Lower case, without the final dot; "" matches every name. */
  readonly zone: string;
  /** Returns the servers to ask, best first; called for each question. */
  readonly servers: (loops: (server: NameServer) => boolean) => readonly NameServer[];
}

/** Zones whose servers take precedence over all other answers. */
export interface StubSource {
  /** A new list after each change. */
  readonly zones: readonly StubZone[];
  /** Undefined once the zones are known. */
  readonly whenKnown: Promise<void> | undefined;
}

interface StubZone {
  readonly zone: string;
  readonly servers: readonly NameServer[];
}

export interface FailingUpstream extends UpstreamFailure {
  readonly server: string;
  /** The zones that it serves; "" for all other names. */
  readonly zones: readonly string[];
  readonly isStub: boolean;
  /** True if each of these zones has a server that is not known to fail. */
  readonly hasOther: boolean;
}

/** SkyDNS's mark: the tenth option in the range for local use, with one byte. */
export const stubMark: EdnsOption = { code: 65_011, data: Uint8Array.of(1) };

export class UpstreamSet {
  readonly #zones: readonly ForwardZone[];
  readonly #stubSource: StubSource | undefined;
  readonly #options: UpstreamOptions;
  readonly #upstreams = new Map<string, Upstream>();
  #stubs: readonly StubZone[] = [];
  #stubsFrom: StubSource["zones"] | undefined;
  #named = "";
  #version = 0;

  constructor(zones: readonly ForwardZone[], stubs: StubSource | undefined, options: UpstreamOptions) {
    this.#zones = zones.toSorted((a, b) => b.zone.length - a.zone.length);
    this.#stubSource = stubs;
    this.#options = options;
  }

  /** Changes whenever a list of servers changes, since other servers may know other names. */
  version(): number {
    const named = this.#zones.map(({ servers }) => servers(this.#loops).map(serverKey).join()).join(";");
    const stubs = this.#stubSource?.zones;
    if (named === this.#named && stubs === this.#stubsFrom) return this.#version;
    this.#named = named;
    this.#stubsFrom = stubs;
    this.#stubs = (stubs ?? []).toSorted((a, b) => b.zone.length - a.zone.length);
    this.#forgetUnnamed();
    return ++this.#version;
  }

  /** Returns the longest stub zone that contains the name. */
  stubOf(name: string): StubZone | undefined {
    this.version();
    const lower = lowerName(name);
    return this.#stubs.find(({ zone }) => isWithin(lower, zone));
  }

  /** Returns the servers to ask for the name, best first. */
  for(name: string): readonly Upstream[] {
    const stub = this.stubOf(name);
    const lower = lowerName(name);
    const zone = this.#zones.find((each) => isWithin(lower, each.zone));
    const servers = stub?.servers ?? zone?.servers(this.#loops) ?? [];
    return servers.map((server) => {
      const key = stub ? stubKey(server) : serverKey(server);
      const known = this.#upstreams.get(key);
      if (known) return known;
      // The mark prevents loops between stub zones.
      const upstream = stub
        ? new Upstream(server, [stubMark], { ...this.#options, mayAskUs: () => false })
        : new Upstream(server, [], this.#options);
      this.#upstreams.set(key, upstream);
      return upstream;
    });
  }

  all(): IterableIterator<[key: string, upstream: Upstream]> {
    return this.#upstreams.entries();
  }

  /** Returns the servers that have failed. One that forwards our questions back to us has another fault. */
  failing(): FailingUpstream[] {
    const nowMs = this.#options.clock.monotonicMs();
    const failureOf = (key: string) => {
      const upstream = this.#upstreams.get(key);
      return upstream?.loops ? undefined : upstream?.evidence.failure(nowMs);
    };
    // The status asks all day, and the lists come from files.
    if (!this.#upstreams.keys().some(failureOf)) return [];
    this.version();
    return [...this.#upstreams].flatMap(([key, { server }]) => {
      const failure = failureOf(key);
      if (!failure) return [];
      const served = this.#keysByZone().filter(({ keys }) => keys.includes(key));
      return {
        ...failure,
        server: serverKey(server),
        zones: served.map(({ zone }) => zone),
        isStub: key === stubKey(server),
        hasOther: served.every(({ keys }) => keys.some((other) => !failureOf(other))),
      };
    });
  }

  close(): void {
    for (const upstream of this.#upstreams.values()) upstream.close();
    this.#upstreams.clear();
  }

  readonly #loops = (server: NameServer) => this.#upstreams.get(serverKey(server))?.loops === true;

  #keysByZone(): { readonly zone: string; readonly keys: readonly string[] }[] {
    return [
      ...this.#zones.map(({ zone, servers }) => ({ zone, keys: servers(this.#loops).map(serverKey) })),
      ...this.#stubs.map(({ zone, servers }) => ({ zone, keys: servers.map(stubKey) })),
    ];
  }

  #forgetUnnamed(): void {
    const named = new Set(this.#keysByZone().flatMap(({ keys }) => keys));
    for (const [key, upstream] of this.#upstreams) {
      if (named.has(key)) continue;
      upstream.close();
      this.#upstreams.delete(key);
    }
  }
}

function isWithin(lowerCaseName: string, zone: string): boolean {
  return zone === "" || lowerCaseName === zone || lowerCaseName.endsWith(`.${zone}`);
}

function stubKey(server: NameServer): string {
  return `${serverKey(server)}, stub`;
}

function serverKey({ address, port, tlsName, isTcpOnly }: NameServer): string {
  if (tlsName !== undefined) return `tls://${address} port ${port} ${tlsName}`;
  return `${address} port ${port}${isTcpOnly ? " over TCP" : ""}`;
}
