/**
 * Repairs the records of releases up to 0.7.0, which stored no bridge options and published each wildcard for both
 * families. Docker does not repeat its calls, so the options and the ports are read from the engine's API.
 *
 * Always holds: a review only narrows ports, and leaves correct ones as they are. It runs after every start of the agent,
 * because the journal does not say which ports were reviewed.
 *
 * Cost: one inspection per network, and one per container with a port at a wildcard.
 */
import { isDeepStrictEqual } from "node:util";
import type { Ip } from "../../../base/addr/index.ts";
import { type Clock, Runner } from "../../../base/clock/index.ts";
import type { PublishedPort } from "../../../overlay/index.ts";
import { resolvePorts } from "../../../plugins/index.ts";
import type { EngineClient } from "../engine/engine-client.ts";
import { type PortSetting, portSettingsIn } from "../engine/port-settings.ts";
import { type BridgeOptions, bridgeOptionsIn, defaultHostIp } from "./bridge-options.ts";
import type { DockerJournal } from "./journal.ts";

const retryMs = 1000;
const retryMaxMs = 5000;

export interface AccessReviewOptions {
  readonly journal: DockerJournal;
  readonly engine: Pick<EngineClient, "networks" | "inspect">;
  readonly driver: string;
  readonly bridgeDefaults: () => BridgeOptions;
  readonly clock: Clock;
  readonly onPublished: () => Promise<void>;
  readonly onFailure: (error: unknown, failures: number) => void;
}

export class AccessReview {
  /** True until the first attempt has ended. */
  isStarting = true;
  readonly #options: AccessReviewOptions;
  readonly #runner: Runner;
  readonly #stopped = new AbortController();
  /** Ids of the endpoints whose ports were compared with the engine's. */
  readonly #reviewed = new Set<string>();

  constructor(options: AccessReviewOptions) {
    const { clock, onFailure } = options;
    this.#options = options;
    const pass = () => this.#review().finally(() => (this.isStarting = false));
    const action = "read the options of Docker's networks";
    this.#runner = new Runner({ action, clock, pass, retryMs, retryMaxMs, onFailure, hasOwnStatus: true });
  }

  start(): void {
    this.#runner.request();
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#runner.close();
  }

  async #review(): Promise<void> {
    const { journal, engine, driver, bridgeDefaults, onPublished } = this.#options;
    const { signal } = this.#stopped;
    const hasUnreadNetwork = journal.networks.list().some(({ bridgeOptions }) => !bridgeOptions);
    if (!hasUnreadNetwork && this.#unreviewed().length === 0) return;
    for (const { id, options, containers } of await engine.networks(driver, signal)) {
      await journal.networks.update(id, (network) =>
        network.bridgeOptions
          ? network
          : { ...network, bridgeOptions: bridgeOptionsIn({ ...bridgeDefaults(), ...options }) },
      );
      const hostIp = defaultHostIp(journal.networks.get(id)?.bridgeOptions);
      for (const endpointId of this.#unreviewed()) {
        const container = containers?.[endpointId];
        const settings = container && portSettingsIn(await engine.inspect(container, signal));
        if (!settings) continue;
        const hasChanged = await journal.endpoints.update(endpointId, (endpoint) => {
          const ports = endpoint.ports.flatMap((port) => narrowed(port, settings, hostIp));
          return isDeepStrictEqual(ports, endpoint.ports) ? endpoint : { ...endpoint, ports };
        });
        if (hasChanged) await onPublished();
        this.#reviewed.add(endpointId);
      }
    }
    // A container may have been starting meanwhile. The collector removes the records that the engine never lists.
    this.#runner.requestIn(retryMaxMs);
  }

  #unreviewed(): readonly string[] {
    return this.#options.journal.endpoints
      .list()
      .filter(({ id, ports }) => !this.#reviewed.has(id) && ports.some(({ hostIp }) => hostIp === undefined))
      .map(({ id }) => id);
  }
}

/** Returns the part of a stored port that the container's settings and the network's default address ask for. */
export function narrowed(
  stored: PublishedPort,
  settings: readonly PortSetting[],
  defaultIp: Ip | undefined,
): readonly PublishedPort[] {
  if (stored.hostIp !== undefined) return [stored];
  const { ip, ...request } = stored;
  const wildcards = settings.filter(
    ({ port, hostIp = "" }) =>
      port === `${stored.port}/${stored.protocol}` && ["", "0.0.0.0", "::"].includes(hostIp),
  );
  const numbered = wildcards.filter(({ hostPorts }) => {
    const [first = 0, last = first] = hostPorts.split("-").map(Number);
    return first <= stored.hostPort && stored.hostPort <= last;
  });
  const causes = numbered.length > 0 ? numbered : wildcards.filter(({ hostPorts }) => hostPorts === "");
  // A port without a setting comes from `-P`.
  const hostIps = causes.length > 0 ? causes.map(({ hostIp }) => hostIp ?? defaultIp) : [defaultIp];
  const requests = hostIps.map((hostIp) => ({ ...request, ...(hostIp && { hostIp }) }));
  const ports = resolvePorts(requests, [ip]);
  return ports.some(({ hostIp }) => hostIp === undefined) ? [stored] : ports.slice(0, 1);
}
