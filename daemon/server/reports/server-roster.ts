/**
 * The servers that the fabric expects. Each server of a shared store keeps a record in `reports/servers/<id>`, with its
 * rows that are not `ok`. The record has no lease: it stays until an operator forgets the server, because a server that
 * vanished with its record would hide the lost redundancy.
 *
 * The id covers host name, address and port, so servers with one host name stay apart.
 */

import * as z from "zod";
import type { FabricStatus } from "../../../api/index.ts";
import type { Clock } from "../../../base/clock/index.ts";
import { FabricError } from "../../../base/errors/index.ts";
import { compareText } from "../../../base/text/index.ts";
import { placeOfServer, type ServerPlace } from "../../../control/index.ts";
import type { RegistryReads, ServerRecord } from "../../../registry/index.ts";
import { PrefixMirror, type Store } from "../../../store/index.ts";
import { printHostPort } from "../../process/host-port.ts";
import { type FailingRow, failingRowShape } from "../../process/status/row-watch.ts";
import { reportReader } from "../../process/status/shares.ts";
import type { ServerSettings, SettingValues } from "../shared-settings.ts";
import { Onsets } from "./onsets.ts";
import type { AdvertisedServer } from "./server-directory.ts";

const prefix = "reports/servers/";

const recordShape = z.object({
  name: z.string(),
  address: z.string(),
  /** `HOST:PORT` at which agents reach the server, if the operator has set it. */
  advertised: z.string().exactOptional(),
  /** `IP:PORT` for other sites, if it differs. */
  publicAddress: z.string().exactOptional(),
  /** Further `IP:PORT` on which the server listens. */
  otherAddresses: z.array(z.string()).readonly().exactOptional(),
  version: z.string(),
  /** Identifies the process that `rows` describe. */
  startedAtMs: z.number(),
  /** The stored record of a missing server may lack them, or have them in an old form. */
  rows: z.array(failingRowShape).optional().catch(undefined),
  isCrowded: z.boolean().exactOptional(),
  /** Absent in an old record. */
  settings: z.record(z.string(), z.string()).exactOptional(),
});

const readRecord = reportReader(recordShape);

export type ExpectedServer = FabricStatus["servers"][number] & {
  readonly isSelf: boolean;
  /** Undefined if the server is missing, or reports none. */
  readonly rows: readonly FailingRow[] | undefined;
};

export interface ServerRosterOptions {
  /** Undefined for an embedded store, which has one server. */
  readonly store: Store | undefined;
  readonly registry: Pick<RegistryReads, "servers" | "contact">;
  readonly clock: Clock;
  /** Returns true if this server has too many agents. It is called only while several servers are present. */
  readonly isCrowded?: (presentServers: number) => boolean;
}

export class ServerRoster {
  readonly #options: ServerRosterOptions;
  #stored: PrefixMirror | undefined;
  readonly #missing = new Onsets();
  #self: ServerRecord | undefined;
  #settings: SettingValues | undefined;
  #rows: FailingRow[] = [];
  #isCrowded = false;
  #hasLeft = false;

  /** @throws STORE_UNAVAILABLE */
  static async open(options: ServerRosterOptions): Promise<ServerRoster> {
    const { store, clock } = options;
    return new ServerRoster(options, store && (await PrefixMirror.open(store, prefix, clock)));
  }

  private constructor(options: ServerRosterOptions, stored: PrefixMirror | undefined) {
    this.#options = options;
    this.#stored = stored;
  }

  /** Begins to use a store that has become shared, and stores this server. @throws STORE_UNAVAILABLE */
  async storeIn(store: Store): Promise<void> {
    this.#stored = await PrefixMirror.open(store, prefix, this.#options.clock);
    await this.update(this.#rows);
  }

  /** Adds this server. Never rejects. */
  join(self: ServerRecord, settings?: SettingValues): Promise<void> {
    this.#self = self;
    this.#settings = settings;
    return this.update(this.#rows);
  }

  /** Undefined before `join` and after `leave`. */
  get self(): ServerRecord | undefined {
    return this.#hasLeft ? undefined : this.#self;
  }

  /** Stops storing this server, so that the others can forget it. */
  leave(): void {
    this.#hasLeft = true;
  }

  /** Stores this server's rows. Never rejects: the next call repeats a failed write. */
  async update(rows: FailingRow[]): Promise<void> {
    const { registry, clock } = this.#options;
    this.#rows = rows;
    if (this.#hasLeft || !this.#stored || !registry.contact().following) return;
    const missing = this.list().filter(({ state }) => state === "missing");
    this.#missing.update(
      missing.map(({ id }) => id),
      clock.wallMs(),
    );
    const running = this.#running();
    this.#isCrowded = running.length > 1 && this.#options.isCrowded?.(running.length) === true;
    const own = { rows, settings: this.#settings, ...(this.#isCrowded && { isCrowded: true }) };
    const self = running.find(({ id }) => id === this.#self?.id);
    if (!self) return;
    const text = JSON.stringify({ ...recordOf(self), ...own });
    if (text !== this.#stored.records.get(self.id))
      await this.#stored.write(new Map([[self.id, text]])).catch(() => undefined);
  }

  /**
   * Sorted by name. Without the store, only this server's own state is known. Servers at two sites may have the same
   * private address, and are then listed at their public ones.
   */
  list(): readonly ExpectedServer[] {
    const servers = this.#listening();
    const isShared = ({ name, address }: ExpectedServer) =>
      servers.some((other) => other.address === address && other.name !== name);
    return servers.map((server) => ({
      ...server,
      address: (isShared(server) && this.#outside(server.id).publicAddress) || server.address,
    }));
  }

  /** Returns the servers with the addresses on which they listen. */
  #listening(): readonly ExpectedServer[] {
    const isCurrent = this.#options.registry.contact().following;
    const running = new Map(this.#running().map((server) => [server.id, server]));
    const ids = new Set([...running.keys(), ...(this.#stored?.records.keys() ?? [])]);
    const servers = [...ids].flatMap((id): ExpectedServer[] => {
      const process = running.get(id);
      const stored = readRecord(this.#stored?.records.get(id));
      const isReported = stored !== undefined && stored.startedAtMs === process?.startedAtMs;
      const record = process && !isReported ? recordOf(process) : stored;
      if (!record) return [];
      const known = { id, name: record.name, address: record.address, version: record.version };
      if (id === this.#self?.id) return [{ ...known, state: "present", isSelf: true, rows: this.#rows }];
      const other = { ...known, isSelf: false, rows: isCurrent && isReported ? stored.rows : undefined };
      if (!isCurrent) return [{ ...other, state: "unobserved" }];
      return [
        process ? { ...other, state: "present" } : { ...other, state: "missing", ...this.#missing.of(id) },
      ];
    });
    return servers.sort((a, b) => compareText(a.name, b.name) || compareText(a.address, b.address));
  }

  /** Returns the servers of `list` with the addresses at which agents reach them. */
  advertised(): readonly (AdvertisedServer & { readonly id: string })[] {
    return this.#listening().map(({ id, name, address, state, isSelf }) => {
      const stored = readRecord(this.#stored?.records.get(id));
      const { advertised = address, publicAddress, otherAddresses } = this.#outside(id);
      const isCrowded = isSelf ? this.#isCrowded : stored?.isCrowded === true;
      const further = { ...(publicAddress && { publicAddress }), ...(otherAddresses && { otherAddresses }) };
      return { id, name, address: advertised, ...further, state, isSelf, isCrowded };
    });
  }

  /** Returns the servers that are not missing, with the addresses on which they listen. */
  running(): readonly (ServerPlace & { readonly isSelf: boolean })[] {
    return this.#listening().flatMap(({ id, address, state, isSelf }) => {
      const { publicAddress } = this.#outside(id);
      return state === "missing" ? [] : { address, ...(publicAddress && { publicAddress }), isSelf };
    });
  }

  /** Returns the settings with which a server last started. */
  storedSettings(id: string): SettingValues | undefined {
    return readRecord(this.#stored?.records.get(id))?.settings;
  }

  /** Returns the settings of the servers of `list`, also of missing ones, which will come back with them. */
  settings(records = this.#stored?.records): readonly ServerSettings[] {
    return this.list().map(({ id, name, isSelf }) => ({
      name,
      settings: isSelf ? this.#settings : readRecord(records?.get(id))?.settings,
    }));
  }

  /** Like `settings`, with every write that has ended before the call. @throws STORE_UNAVAILABLE */
  async latestSettings(): Promise<readonly ServerSettings[]> {
    return this.settings(await this.#stored?.readLatest());
  }

  /** @throws DAEMON_SERVER_NOT_FOUND, DAEMON_SERVER_RUNNING, errors of the store */
  async forget(nameOrAddress: string): Promise<void> {
    const action = `forget server ${JSON.stringify(nameOrAddress.slice(0, 100))}`;
    const wanted = nameOrAddress.toLowerCase();
    const found = this.list().filter(({ id, name, address }) =>
      [id, name.toLowerCase(), address].includes(wanted),
    );
    const [server, ...others] = found;
    if (!server || others.length > 0) {
      const why = server
        ? `several servers have this name; use one of ${found.map(({ address }) => address).join(", ")}`
        : "no such server; `heddle server ls` lists them";
      throw new FabricError("DAEMON_SERVER_NOT_FOUND", `${action}: ${why}`);
    }
    if (server.state !== "missing")
      throw new FabricError(
        "DAEMON_SERVER_RUNNING",
        `${action}: the server is running, or ended less than 10 s ago; stop it, then try again`,
      );
    await this.#stored?.write(new Map([[server.id, undefined]]));
  }

  close(): void {
    this.#stored?.close();
  }

  /** Returns the further addresses of a server. */
  #outside(id: string): Pick<z.infer<typeof recordShape>, "advertised" | "publicAddress" | "otherAddresses"> {
    const process = this.#running().find((server) => server.id === id);
    return process ? recordOf(process) : (readRecord(this.#stored?.records.get(id)) ?? {});
  }

  /** Includes this server while its own presence is not stored. */
  #running(): readonly ServerRecord[] {
    const others = this.#options.registry.servers().filter(({ id }) => id !== this.#self?.id);
    return this.#self ? [this.#self, ...others] : others;
  }
}

/** Returns the name, or the address if the name is not unique. `heddle server forget` accepts both. */
export function labelOf(server: ExpectedServer, all: readonly ExpectedServer[]): string {
  return all.some((other) => other !== server && other.name === server.name) ? server.address : server.name;
}

function recordOf(server: ServerRecord) {
  const { name, address: ip, port, advertised, version, startedAtMs } = server;
  const { publicAddress, otherAddresses } = placeOfServer(server);
  return {
    name,
    address: printHostPort({ ip, port }),
    ...(advertised && { advertised }),
    ...(publicAddress && { publicAddress }),
    ...(otherAddresses && { otherAddresses }),
    version,
    startedAtMs,
  };
}
