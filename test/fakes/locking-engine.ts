/**
 * The containers of a Docker Engine with one network, as far as the choice of an address depends on them. It calls the driver
 * in moby's order, and holds moby's locks meanwhile: that of the container for a whole start or stop, and that of the network
 * from RequestAddress to CreateEndpoint.
 */
import { setImmediate } from "node:timers/promises";
import { type Ip, parseIp } from "../../base/addr/index.ts";
import { Slots } from "../../base/queue/index.ts";
import type { ContainerEngine } from "../../features/docker/driver/requester.ts";
import type { ContainerFilter, ListedContainer } from "../../features/docker/engine/listed-container.ts";
import type { EngineNetwork } from "../../features/docker/engine/network.ts";

export interface FakeContainer {
  readonly id: string;
  name: string;
  replica?: string;
  readonly lock: Slots;
  isRunning: boolean;
  /** False for a container that only `connect` brings into the network. */
  isInNetwork: boolean;
  readonly hasFixedAddress?: true;
  endpoint?: { readonly id: string; readonly ip: Ip } | undefined;
}

export class LockingEngine implements ContainerEngine {
  readonly all = new Set<FakeContainer>();
  readonly networkId = "network1";
  /** True for Docker 29. */
  sendsNames = false;
  /** Every request to the API waits for this. */
  serving: Promise<void> = Promise.resolve();
  poolId = "";
  /** Listed and inspected containers so far. */
  reads = 0;
  callDriver: (method: string, message: object) => Promise<Record<string, unknown>> = async () => ({});
  readonly #networkLock = new Slots(1);
  #serial = 0;

  create(name: string, more: Partial<FakeContainer> = {}): FakeContainer {
    const id = `container${this.#serial++}`;
    const container = { id, name, lock: new Slots(1), isRunning: false, isInNetwork: true, ...more };
    this.all.add(container);
    return container;
  }

  /** Also connects a running container. Returns the address. */
  async start(container: FakeContainer): Promise<Ip | undefined> {
    await container.lock.run(async () => {
      await setImmediate();
      await this.#networkLock.run(() => this.#createEndpoint(container));
      await this.#call("NetworkDriver.Join", {
        ...this.#ids(container),
        SandboxKey: `/netns/${container.id}`,
      });
      container.isRunning = true;
      container.isInNetwork = true;
    });
    return container.endpoint?.ip;
  }

  stop(container: FakeContainer): Promise<void> {
    return container.lock.run(async () => {
      const ids = this.#ids(container);
      const address = { PoolID: this.poolId, Address: container.endpoint?.ip };
      await this.#call("NetworkDriver.Leave", ids);
      container.endpoint = undefined;
      await this.#call("NetworkDriver.DeleteEndpoint", ids);
      await this.#call("IpamDriver.ReleaseAddress", address);
      container.isRunning = false;
    });
  }

  /** Forgets all endpoints without a call, as after a power cut. */
  crash(): void {
    for (const each of this.all) Object.assign(each, { isRunning: false, endpoint: undefined });
  }

  ping(): Promise<void> {
    return this.serving;
  }

  async containers(filter: ContainerFilter): Promise<readonly ListedContainer[]> {
    await this.serving;
    const matching = [...this.all].filter(
      ({ id, name, isRunning, isInNetwork }) =>
        (filter.id?.includes(id) ?? true) &&
        (filter.name?.some((pattern) => new RegExp(pattern).test(`/${name}`)) ?? true) &&
        (!filter.network || (isInNetwork && filter.network.includes("shop"))) &&
        (filter.status?.includes(isRunning ? "running" : "exited") ?? true),
    );
    this.reads += matching.length;
    return matching.map(({ id, name, replica, isRunning, isInNetwork, hasFixedAddress }) => ({
      id,
      name,
      isRunning,
      networks: isInNetwork ? [{ keys: ["shop"], fixed: hasFixedAddress ? [4] : [] }] : [],
      ...(replica && { replica }),
    }));
  }

  async network(): Promise<EngineNetwork> {
    await this.serving;
    const members = [...this.all].flatMap(({ name, endpoint }) => (endpoint ? [{ name, ...endpoint }] : []));
    return {
      id: this.networkId,
      name: "shop",
      driver: "heddle",
      ipamDriver: "heddle",
      endpoints: members.map(({ id }) => id),
      endpointNames: Object.fromEntries(members.map(({ id, name }) => [id, name])),
      addresses: members.map(({ ip }) => ip),
    };
  }

  async settled(id: string): Promise<boolean> {
    await this.serving;
    this.reads++;
    const container = [...this.all].find((each) => each.id === id);
    await container?.lock.run(async () => undefined);
    return container?.isRunning ?? false;
  }

  async #createEndpoint(container: FakeContainer): Promise<void> {
    const Options = this.sendsNames ? { "com.docker.network.endpoint.name": container.name } : null;
    const { Address } = await this.#call("IpamDriver.RequestAddress", { PoolID: this.poolId, Options });
    const id = `endpoint${this.#serial++}`;
    await this.#call("NetworkDriver.CreateEndpoint", {
      NetworkID: this.networkId,
      EndpointID: id,
      Interface: { Address },
    });
    container.endpoint = { id, ip: parseIp(String(Address).replace(/\/.*/, "")) };
  }

  #ids({ endpoint }: FakeContainer): object {
    return { NetworkID: this.networkId, EndpointID: endpoint?.id };
  }

  async #call(method: string, message: object): Promise<Record<string, unknown>> {
    const answer = await this.callDriver(method, message);
    if (typeof answer["Err"] === "string") throw new Error(answer["Err"]);
    return answer;
  }
}
