/**
 * The backend of the Docker network driver on this node. Networks come from the `fabric` view, changes of the address
 * plan go through a server, and addresses and interfaces come from the dataplane.
 */

import { join } from "node:path";
import { type ComponentStatus, fromNodeHeaders } from "../../api/index.ts";
import { addressCount, cidrContainsCidr, hostCidr } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import { detach } from "../../base/defects/index.ts";
import { FabricError, isErrorCode, isFabricError } from "../../base/errors/index.ts";
import { Listeners } from "../../base/listeners/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import type { ControlClient, ViewHandle } from "../../control/index.ts";
import type { Dataplane, TenantHooks } from "../../daemon/agent/index.ts";
import { dockerSocket, type Log, type ProcessLimits, type Teardown } from "../../daemon/process/index.ts";
import type { Kernel } from "../../kernel/index.ts";
import type { PublishedPort } from "../../overlay/index.ts";
import type { Store } from "../../store/index.ts";
import { DockerDriver, driverName } from "./driver/docker-driver.ts";
import type { FabricPlan } from "./driver/fabric-plan.ts";
import { driverComponent } from "./driver-component.ts";
import type { EngineClient } from "./engine/engine-client.ts";
import { engineBridgeDefaults, findEngine } from "./engine-dns/engine-process.ts";
import { PluginSocket } from "./plugin-socket.ts";
import type { Restarter } from "./restarter/restarter.ts";

/** The first directory in which engines look for plugins. */
const defaultPluginDir = "/run/docker/plugins";
/** Timeout for a change of the plan to appear in the view; it ends before the deadline of the engine's call. */
const changeMs = 60_000;

export interface DockerNetworkOptions {
  readonly limits?: ProcessLimits["endpoints"];
  readonly node: string;
  readonly dataplane: Dataplane;
  readonly client: Pick<ControlClient, "http">;
  readonly failover: { over(): Promise<void> };
  readonly fabric: ViewHandle;
  readonly kernel: Kernel;
  readonly journal: Store;
  readonly clock: Clock;
  readonly runDir: string;
  /** Default: the engines' plugin directory, if this host has an engine. */
  readonly pluginDir?: string;
  /** Client of the engine, whose lists show which leftovers to remove. Undefined if no engine is followed. */
  readonly engine: EngineClient | undefined;
  readonly graceMs: number;
  readonly log: Log;
}

export interface DockerNetworkService extends Required<TenantHooks> {
  readonly records: Pick<DockerDriver["journal"], "networks" | "endpoints" | "pools">;
  published(): readonly PublishedPort[];
  readonly noteNames: DockerDriver["noteNames"];
  /** Call it when the engine is reached. Swarm may have failed to attach a container without a call of the driver. */
  noteEngine(): void;
  /** Serves engines. @throws DOCKER_SOCKET_IN_USE for an explicitly configured directory */
  serve(teardown: Teardown): Promise<void>;
  component(): ComponentStatus;
}

export async function openDockerNetwork(options: DockerNetworkOptions): Promise<DockerNetworkService> {
  const { dataplane, kernel, journal, clock, runDir, engine, graceMs, log } = options;
  const canAllocate = () => dataplane.ipam.fenceStatus().kind === "open";
  const failedCalls = new Listeners();
  let dockerd: ReturnType<typeof findEngine>;
  const bridgeDefaults = () => {
    dockerd = findEngine(dockerd?.pid);
    return engineBridgeDefaults(dockerd);
  };
  const driver = await DockerDriver.open({
    store: journal,
    plan: fabricPlan(options),
    addresses: dataplane.ipam,
    endpoints: dataplane.endpoints,
    ...(engine && {
      engine,
      containers: { engine, log: (level, text, details) => log[level](details, `docker: ${text}`) },
    }),
    bridgeDefaults,
    clock,
    limits: { ...options.limits, graceMs, intervalMs: graceMs / 3 },
    hasLink: async (name) => (await kernel.link(name)) !== undefined,
    onPublished: () => dataplane.republish(),
    afterFailover: () => options.failover.over(),
    onAnswer: ({ method, durationMs, error }) => {
      if (error === undefined) return log.debug({ method, durationMs }, "docker: call");
      log.warn({ method, durationMs, error }, "docker: call failed");
      failedCalls.notify();
    },
    onCollected: ({ errors, ...report }) => {
      log.info(report, "docker: removed leftovers that the engine does not list");
      for (const error of errors)
        log.warn({ error }, "docker: remove leftovers that the engine does not list");
    },
  });
  const reviews =
    driver.journal.networks.list().length > 0 ? await import("./driver/access-review.ts") : undefined;
  const review =
    engine &&
    reviews &&
    new reviews.AccessReview({
      journal: driver.journal,
      engine,
      driver: driverName,
      bridgeDefaults,
      clock,
      onPublished: () => dataplane.republish(),
      onFailure: (error, failures) =>
        log[failures === 1 ? "info" : "debug"]({ error }, "docker: read the options of networks"),
    });
  let restarter: Restarter | undefined;
  let isStopped = false;
  const findFailedStarts = async () => {
    if (!engine) return;
    const { Restarter } = await import("./restarter/restarter.ts");
    if (isStopped) return;
    restarter ??= new Restarter({
      engine,
      isOwnNetwork: (id) => driver.journal.networks.get(id) !== undefined,
      isSwarmNetwork: (name) => dataplane.view.networks.get(name)?.swarm === true,
      canAllocate,
      clock,
      log: (level, message, details) => log[level](details, `docker: ${message}`),
    });
    restarter.poll();
  };
  const poll = () => detach("find containers that could not start", findFailedStarts());
  failedCalls.add(poll);
  const ownSocket = join(runDir, dockerSocket);
  const pluginSocket = new PluginSocket({
    directory: options.pluginDir ?? defaultPluginDir,
    isConfigured: options.pluginDir !== undefined,
    listen: (path) => driver.listen(path),
    journal,
    clock,
    log,
  });
  return {
    records: driver.journal,
    published: () => driver.published(),
    noteNames: (change) => driver.noteNames(change),
    noteEngine() {
      if (dataplane.view.networks.values().some(({ swarm }) => swarm)) poll();
    },
    async serve(teardown) {
      teardown.add("Docker driver", () => driver.close());
      teardown.add("Docker plugin socket", () => pluginSocket.stop());
      teardown.add("Docker restarts", () => {
        isStopped = true;
        return restarter?.stop();
      });
      teardown.add("Docker options", () => review?.stop());
      await driver.freeDeadPorts();
      review?.start();
      await driver.listen(ownSocket);
      await pluginSocket.start();
      driver.collector.start();
      if (driver.journal.pools.list().length > 0) poll();
    },
    tenantProblems: ({ tenancy }) =>
      (restarter?.waiting() ?? []).map(({ name, networkIds: [id = ""] }) => ({
        tenant: tenancy.ofNetwork(driver.journal.networks.get(id)?.network),
        code: "docker-containers-waiting",
        entry: name,
      })),
    component: () =>
      driverComponent({
        journal: driver.journal,
        ownSocket,
        pluginSocket,
        waiting: restarter?.status().waiting ?? [],
        canAllocate: canAllocate(),
        fabricNetwork: (name) => dataplane.view.networks.get(name),
        isReadingOptions: review?.isStarting ?? false,
      }),
  };
}

function fabricPlan({ dataplane, client, fabric, ...options }: DockerNetworkOptions): FabricPlan {
  const change = async (method: string, target: string, body: object | undefined, signal: AbortSignal) => {
    const headers = { "content-type": "application/json", ...fromNodeHeaders };
    const bytes = Buffer.from(body === undefined ? "" : JSON.stringify(body));
    const response = await client.http.whole({ method, target, headers, body: bytes }, { signal });
    if (response.status >= 300) throw refusalOf(response.body);
  };
  return {
    networks: () => [...dataplane.view.networks.values()],
    network: (name) => dataplane.view.networks.get(name),
    isClaimed: (ip) => {
      const cidr = hostCidr(ip);
      return dataplane.view.prefixes.values().some((claims) => claims.some((each) => each.cidr === cidr));
    },
    blocksIn: (pool) =>
      [...dataplane.view.prefixes].flatMap(([node, claims]) =>
        claims
          .filter(({ cidr }) => cidrContainsCidr(pool, cidr) && addressCount(cidr) > 1n)
          .map(({ cidr }) => ({ cidr, isOwn: node === options.node })),
      ),
    create: (spec) =>
      withinTime(options, `create network "${spec.name}"`, async (signal) => {
        const made = change("POST", "/v1/heddle/networks", spec, signal).catch((error: unknown) => {
          if (!isFabricError(error, "IPAM_NETWORK_EXISTS")) throw error;
        });
        await Promise.all([made, seenNetwork(dataplane, fabric, spec.name, signal)]);
        const have = dataplane.view.networks.get(spec.name)?.pools.map(({ cidr }) => cidr) ?? [];
        if (spec.pools.some(({ cidr }) => !have.some((each) => each === cidr)))
          throw new FabricError(
            "IPAM_NETWORK_EXISTS",
            `create network "${spec.name}": it exists with the pools ${have.join(", ")}; use those, or another name`,
          );
      }),
    remove: (name) =>
      withinTime(options, `remove network "${name}"`, async (signal) => {
        await dataplane.ipam.surrenderEmptyBlocks(name);
        await change("DELETE", `/v1/heddle/networks/${encodeURIComponent(name)}`, undefined, signal);
      }),
  };
}

/** Resolves when the network is in this node's view. */
function seenNetwork(
  dataplane: Dataplane,
  fabric: ViewHandle,
  name: string,
  signal: AbortSignal,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const check = () => {
      if (!dataplane.view.networks.has(name)) return;
      stop();
      resolve();
    };
    const stop = fabric.onChange(check);
    signal.addEventListener("abort", () => {
      stop();
      reject(signal.reason as Error);
    });
    check();
  });
}

async function withinTime<T>(
  { clock, failover }: Pick<DockerNetworkOptions, "clock" | "failover">,
  what: string,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  await failover.over();
  const controller = new AbortController();
  const timer = clock.setTimer(changeMs, () =>
    controller.abort(
      new FabricError(
        "IPAM_UNAVAILABLE",
        `${what}: no server responded within ${formatDuration(changeMs)}; try again`,
      ),
    ),
  );
  try {
    return await work(controller.signal);
  } catch (error) {
    throw controller.signal.aborted ? controller.signal.reason : error;
  } finally {
    timer.cancel();
    // Aborts the pending wait, for example after a refusal.
    controller.abort(new FabricError("IPAM_UNAVAILABLE", `${what}: it has ended`));
  }
}

/** Converts the API's error object back to an error. */
function refusalOf(body: Uint8Array): FabricError {
  const text = Buffer.from(body).toString();
  try {
    const { code, message } = JSON.parse(text) as { code: string; message: string };
    if (isErrorCode(code)) return new FabricError(code, message);
  } catch {
    // falls through: the text itself is more useful than a JSON syntax error
  }
  return new FabricError(
    "IPAM_UNAVAILABLE",
    `change the address plan: a server responded ${text.slice(0, 200)}`,
  );
}
