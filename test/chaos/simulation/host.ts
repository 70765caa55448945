/**
 * One machine's kernel, as an in-memory fake. It survives an agent crash, even in mid-batch, but not a power
 * loss. It also drifts: routes and neighbours vanish, links go down, tables are flushed, notifications are
 * lost and operations are refused. An agent uses it through a handle that closes with the process.
 */
import { type Ip, parseCidr } from "../../../base/addr/index.ts";
import type { Kernel, KernelOperation, NetnsPath, Route } from "../../../kernel/index.ts";
import { refusal } from "../../../kernel/refusal.ts";
import { leaseSet } from "../../../overlay/nft/fence.ts";
import { MemoryKernel } from "../../fakes/kernel/memory-kernel.ts";
import type { Life, Machine } from "./life.ts";
import type { Simulation } from "./simulation-state.ts";

/** Probability per batch that the agent crashes midway. */
const deathChance = 0.004;
/** Probability per batch that an operation is refused. */
const refusalChance = 0.03;
/** Probability that other work runs before a dump. */
const pauseChance = 0.15;
const ownProtocol = 72;
const main = 254;

const never = new Promise<never>(() => undefined);

interface SetCommand {
  readonly add?: { readonly set?: { name: string; elem?: readonly { elem: { timeout: number } }[] } };
}

export class Host {
  readonly #simulation: Simulation;
  readonly #machine: Machine;
  readonly #underlay: readonly Ip[];
  readonly #netns = new Set<NetnsPath>();
  #kernel: MemoryKernel | undefined;
  #boot = 0;
  #local: { readonly applied: number; readonly ips: readonly string[] } | undefined;
  /** The end of the timeouts in the table of the node, on the clock of the machine. Undefined without that table. */
  #leaseEndMs: number | undefined;
  /** Disables injected refusals and crashes. */
  isCalm = false;
  /** Number of operations to refuse in the next batch, regardless of `isCalm`. */
  refusals = 0;

  constructor(simulation: Simulation, machine: Machine, underlay: readonly Ip[]) {
    this.#simulation = simulation;
    this.#machine = machine;
    this.#underlay = underlay;
  }

  /** The kernel of the current boot; undefined until something has run on the machine. */
  get kernel(): MemoryKernel | undefined {
    return this.#boot === this.#machine.boot ? this.#kernel : undefined;
  }

  /** Whether packets of containers can leave the machine. Undefined while another program has removed the table. */
  get forwards(): boolean | undefined {
    if (!this.kernel) return false;
    return this.#leaseEndMs === undefined ? undefined : this.#machine.nowMs < this.#leaseEndMs;
  }

  addNetns(path: NetnsPath): void {
    this.#netns.add(path);
    this.kernel?.addNetns(path);
  }

  removeNetns(path: NetnsPath): void {
    if (this.#netns.delete(path)) this.kernel?.removeNetns(path);
  }

  hasNetns(path: NetnsPath): boolean {
    return this.kernel !== undefined && this.#netns.has(path);
  }

  /** Returns a process's handle to the kernel. */
  async open(life: Life): Promise<Kernel> {
    const kernel = this.kernel ?? (await this.#bootUp());
    // A kernel client is not notified of its own table changes, so drift needs a separate client.
    return this.#handleTo(await kernel.inside("/proc/1/ns/net"), life);
  }

  /** Returns the destinations of our routes to other nodes. */
  async remotePrefixes(): Promise<readonly string[]> {
    const routes = await this.#routes();
    const links = new Map((await this.kernel?.links())?.map(({ index, name }) => [index, name]));
    return routes
      .filter(({ linkIndex }) => !links.get(linkIndex ?? 0)?.startsWith("hd"))
      .map(({ to }) => to)
      .sort();
  }

  /** Returns the addresses routed to this machine's containers. */
  async localAddresses(): Promise<readonly string[]> {
    const { kernel } = this;
    if (!kernel) return [];
    if (this.#local?.applied !== kernel.applied) {
      const links = new Map((await kernel.links()).map(({ index, name }) => [index, name]));
      const ips = (await this.#routes())
        .filter(({ linkIndex }) => links.get(linkIndex ?? 0)?.startsWith("hd"))
        .map(({ to }) => to);
      this.#local = { applied: kernel.applied, ips };
    }
    return this.#local.ips;
  }

  /**
   * Changes our kernel state as another program would. Returns a description, or undefined if there was
   * nothing to change.
   */
  async drift(): Promise<string | undefined> {
    const { kernel } = this;
    const { random } = this.#simulation;
    if (!kernel) return undefined;
    const routes = await this.#routes();
    const links = (await kernel.links()).filter(({ alias }) => alias?.startsWith("heddle:"));
    const rows = (await Promise.all(links.map(({ index }) => kernel.neighbours(index)))).flat();
    const route = random.pick(routes);
    const link = random.pick(links);
    const entry = random.pick(rows);
    const changes: (readonly [string, () => Promise<unknown>])[] = [
      ["a notification is lost", async () => kernel.overrun()],
      [
        "the table is gone",
        () => {
          this.#leaseEndMs = undefined;
          return kernel.nftApply([{ delete: { table: { family: "inet", name: "heddle" } } }]);
        },
      ],
    ];
    if (route)
      changes.push(
        [`route to ${route.to} is gone`, () => kernel.apply([{ op: "route.delete", route }])],
        [`route to ${route.to} is gone`, () => kernel.apply([{ op: "route.delete", route }])],
      );
    if (link)
      changes.push(
        [
          `${link.name} is down`,
          () => kernel.apply([{ op: "link.change", link: link.index, change: { up: false } }]),
        ],
        [`${link.name} is gone`, () => kernel.apply([{ op: "link.delete", link: link.index }])],
      );
    if (entry) {
      const { linkIndex, ...rest } = entry;
      const neighbour = { ...rest, link: linkIndex };
      changes.push([
        `neighbour ${entry.ip} is gone`,
        () => kernel.apply([{ op: "neighbour.delete", neighbour }]),
      ]);
    }
    const [what, change] = random.pick(changes);
    await change().catch(() => undefined);
    return what;
  }

  async #routes(): Promise<readonly Route[]> {
    const routes = (await this.kernel?.routes({ table: main, protocol: ownProtocol })) ?? [];
    return routes.filter(({ type }) => type === "unicast");
  }

  async #bootUp(): Promise<MemoryKernel> {
    this.#boot = this.#machine.boot;
    this.#netns.clear();
    const kernel = new MemoryKernel({ clock: this.#machine.clock });
    this.#kernel = kernel;
    this.#local = undefined;
    this.#leaseEndMs = undefined;
    kernel.addDevice("eth0");
    for (const ip of this.#underlay)
      await kernel.apply([{ op: "address.put", link: "eth0", ip, prefix: 24 }]);
    const to = parseCidr("0.0.0.0/0");
    const route = { to, type: "unicast", protocol: 3, table: main, link: "eth0" } as const;
    await kernel.apply([{ op: "route.put", route: { ...route, scope: 253 } }]);
    return kernel;
  }

  #handleTo(kernel: Kernel, life: Life): Kernel {
    const { scheduler, random } = this.#simulation;
    const dump = async <T>(read: () => Promise<T>): Promise<T> => {
      if (!this.isCalm && random.chance(pauseChance)) await scheduler.point(life, "look");
      return read();
    };
    return {
      traffic: kernel.traffic,
      netnsId: kernel.netnsId,
      links: () => dump(() => kernel.links()),
      link: (name) => kernel.link(name),
      addresses: (index) => kernel.addresses(index),
      routes: (query) => dump(() => kernel.routes(query)),
      rules: (family) => kernel.rules(family),
      neighbours: (index) => dump(() => kernel.neighbours(index)),
      fdb: (index) => kernel.fdb(index),
      routeTo: (destination) => kernel.routeTo(destination),
      sysctl: (path) => kernel.sysctl(path),
      nftTable: (family, name) => dump(() => kernel.nftTable(family, name)),
      deleteFlows: (isStale, options) => kernel.deleteFlows(isStale, options),
      openPacketPort: (options, receive) => kernel.openPacketPort(options, receive),
      events: (topics, signal) => kernel.events(topics, AbortSignal.any([signal, life.signal])),
      apply: (operations) => this.#apply(kernel, life, operations),
      nftApply: async (commands) => {
        if (!life.isAlive) return never;
        await kernel.nftApply(commands);
        const set = (commands as readonly SetCommand[]).find?.(({ add }) => add?.set?.name === leaseSet)?.add
          ?.set;
        if (set) this.#setTimeout(1000 * (set.elem?.[0]?.elem.timeout ?? 0));
        await scheduler.point(life, "nft");
      },
      nftRenewElements: async (_set, [element]) => {
        if (!life.isAlive) return never;
        if (this.#leaseEndMs === undefined) throw refusal("renew elements", "ENOENT");
        this.#setTimeout(element?.timeoutMs ?? 0);
      },
      inside: async (netns) => this.#handleTo(await kernel.inside(netns), life),
      close: () => undefined,
    };
  }

  #setTimeout(timeoutMs: number): void {
    // A planted bug: only an agent that notices the end of the lease closes the kernel.
    const isEndless = this.#simulation.bug === "endless rules" && timeoutMs > 0;
    this.#leaseEndMs = isEndless ? Number.POSITIVE_INFINITY : this.#machine.nowMs + timeoutMs;
  }

  /** Applies the batch immediately, since a process sends it in one write. Only the response is delayed. */
  async #apply(kernel: Kernel, life: Life, operations: readonly KernelOperation[]) {
    const { scheduler, random, bug } = this.#simulation;
    if (!life.isAlive) return never;
    if (!this.isCalm && random.chance(deathChance)) {
      await kernel.apply(operations.slice(0, random.below(operations.length + 1)));
      life.machine.end();
      return never;
    }
    if (operations.length > 0 && (this.refusals > 0 || (!this.isCalm && random.chance(refusalChance)))) {
      this.refusals = Math.max(0, this.refusals - 1);
      this.kernel?.failAt(random.between(1, operations.length), random.pick(["ENOBUFS", "EBUSY"]));
    }
    const results = await kernel.apply(operations);
    await scheduler.point(life, "kernel");
    return bug === "forgotten entry" ? results.map(() => undefined) : results;
  }
}
