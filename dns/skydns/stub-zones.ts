/**
 * SkyDNS's stub zones. Records at `skydns/local/skydns/dns/stub/com/example/ns1` define the servers of `example.com`.
 * For names below `example.com` these servers take precedence over all other answers (SkyDNS's README, "Stub Zones").
 *
 * Every client that can write these keys decides where names lead, so our own names are protected. A record is ignored
 * if its zone is at or above one of our domains, or below one other than SkyDNS's, or if its host is not an address.
 *
 * The last known zones are kept while the catalog cannot be read. A question waits for them only until the first read
 * has succeeded or failed.
 */
import { type Clock, every, type Timer } from "../../base/clock/index.ts";
import { detach, isDefect, reportDefect } from "../../base/defects/index.ts";
import { type CatalogChange, type CatalogReader, changeKey } from "../catalog/catalog-reader.ts";
import type { NameServer } from "../client/exchange.ts";
import { isPlainName } from "../wire/name.ts";
import { skyDnsPath } from "./sky-path.ts";
import { parseSkyRecord } from "./sky-record.ts";

export interface StubZone {
  readonly zone: string;
  readonly servers: readonly NameServer[];
}

export interface StubRules {
  /** SkyDNS's domain. */
  readonly domain: string;
  /** All of our domains, including SkyDNS's. */
  readonly domains: readonly string[];
  readonly zonesMax: number;
  readonly serversMax: number;
}

export interface StubZonesOptions extends StubRules {
  readonly catalog: CatalogReader;
  readonly clock: Clock;
  /** Interval between two reads. The catalog keeps data current that is read regularly. */
  readonly refreshMs: number;
  readonly onChange: () => void;
  readonly onFailure: (error: unknown) => void;
}

const dnsPort = 53;

/** Reads the zones in the order of their keys, up to the limits. */
export function readStubZones(values: ReadonlyMap<string, string>, rules: StubRules): readonly StubZone[] {
  const depth = stubPath(rules.domain).split("/").length;
  const zones = new Map<string, NameServer[]>();
  for (const [key, value] of [...values].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const zone = key.split("/").slice(depth, -1).toReversed().join(".");
    const { ip, port } = parseSkyRecord(key, value) ?? {};
    if (ip === undefined || !mayBeStub(zone, rules)) continue;
    const servers = zones.get(zone) ?? [];
    if (servers.length >= rules.serversMax || (servers.length === 0 && zones.size >= rules.zonesMax))
      continue;
    zones.set(zone, [...servers, { address: ip, port: port || dnsPort }]);
  }
  return [...zones].map(([zone, servers]) => ({ zone, servers }));
}

export class StubZones {
  readonly #options: StubZonesOptions;
  readonly #source: string;
  #zones: readonly StubZone[] = [];
  #first: Promise<void> | undefined;
  #unsubscribe: () => void = () => {};
  #timer: Timer | undefined;

  constructor(options: StubZonesOptions) {
    this.#options = options;
    this.#source = changeKey({ kind: "keys", path: stubPath(options.domain) });
  }

  start(): void {
    this.#unsubscribe = this.#options.catalog.onChange((change) => {
      if (this.#concerns(change)) detach("read the stub zones of SkyDNS", this.#refresh());
    });
    this.#first = this.#refresh().then(() => {
      this.#first = undefined;
    });
    this.#timer = every(this.#options.refreshMs, this.#options.clock, () => this.#refresh());
  }

  stop(): void {
    this.#unsubscribe();
    this.#timer?.cancel();
  }

  /** The current zones; a new list after each change. */
  get zones(): readonly StubZone[] {
    return this.#zones;
  }

  /** Undefined once the first read has succeeded or failed. */
  get whenKnown(): Promise<void> | undefined {
    return this.#first;
  }

  async #refresh(): Promise<void> {
    const { catalog, domain, onChange, onFailure } = this.#options;
    try {
      const { values, complete } = await catalog.keys(stubPath(domain));
      if (!complete) return;
      const zones = readStubZones(values, this.#options);
      if (JSON.stringify(zones) === JSON.stringify(this.#zones)) return;
      this.#zones = zones;
      onChange();
    } catch (error) {
      if (isDefect(error)) reportDefect("read the stub zones of SkyDNS", error);
      else onFailure(error);
    }
  }

  #concerns(change: CatalogChange): boolean {
    return change.kind === "all" || changeKey(change) === this.#source;
  }
}

function stubPath(domain: string): string {
  return skyDnsPath(["stub", "dns", ...domain.split(".")]).path;
}

function mayBeStub(zone: string, { domain, domains }: StubRules): boolean {
  const isBelow = (name: string, other: string) => name.endsWith(`.${other}`);
  if (zone === "" || !isPlainName(zone)) return false;
  return domains.every(
    (own) => own !== zone && !isBelow(own, zone) && (own === domain || !isBelow(zone, own)),
  );
}
