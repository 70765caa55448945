/** A host in its own network namespace, with `heddle up`, containers and peers. Its fast path is on, as after `heddle init`. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { ipamKeys } from "../../ipam/plan/records.ts";
import { nodesPrefix } from "../../registry/index.ts";
import { parseRecord, putRecord, type Store } from "../../store/index.ts";
import { run } from "../lab/command.ts";
import { fabricOf } from "./big-node.ts";
import { startUpNode, type UpNode } from "./up-node.ts";

export interface HostSize {
  readonly containers: number;
  readonly peers: number;
  /** Each container publishes a port. */
  readonly hasPorts: boolean;
}

const network = "bench";
/** The containers that follow the last restart, so that V8 has compiled the same code on hosts of any size. */
const warmupStarts = 25;

export class FilledHost {
  readonly #node: UpNode;
  readonly #name: string;
  readonly #size: HostSize;
  #count = 0;

  static async open(name: string, size: HostSize): Promise<FilledHost> {
    run(["ip", "netns", "add", name]);
    ip(
      name,
      "link set lo up",
      "link add eth0 up type veth peer name uplink",
      "link set uplink up",
      "link add docker0 address 02:00:00:00:ff:01 up type bridge",
      "address add 192.0.2.1/24 dev eth0",
      "route add default via 192.0.2.254",
    );
    const within = ["nsenter", `--net=/run/netns/${name}`, "env", "HEDDLE_FAST_PATH=true"];
    const node = await startUpNode(network, ["10.0.0.0/16", "fd92::/64"], within);
    const host = new FilledHost(name, size, node);
    await host.#fill(size.containers - warmupStarts, 16);
    await node.changeStore((store) => addPeers(store, size.peers));
    await host.#fill(warmupStarts, 1);
    return host;
  }

  private constructor(name: string, size: HostSize, node: UpNode) {
    this.#name = name;
    this.#size = size;
    this.#node = node;
  }

  get pid(): number {
    return this.#node.pid;
  }

  addContainer(): Promise<void> {
    return this.#fill(1, 1);
  }

  /** Adds a container to a bridge, as Docker does. */
  addOtherVeth(): void {
    const id = this.#idOf(this.#newNamespaces(1)[0] ?? 0);
    ip(this.#name, `link add v${id} master docker0 up type veth peer name eth0 netns ${id}`);
    ip(id, "link set eth0 up");
  }

  /** The namespaces end with the sandbox. */
  stop(): Promise<void> {
    return this.#node.stop();
  }

  async #fill(count: number, concurrency: number): Promise<void> {
    const numbers = this.#newNamespaces(count).values();
    const work = async () => {
      for (const number of numbers) await this.#attach(number);
    };
    await Promise.all(Array.from({ length: concurrency }, work));
  }

  async #attach(number: number): Promise<void> {
    const id = this.#idOf(number);
    const env = {
      CNI_COMMAND: "ADD",
      CNI_CONTAINERID: id,
      CNI_NETNS: `/run/netns/${id}`,
      CNI_IFNAME: "eth0",
      // The container gets a name in DNS.
      CNI_ARGS: `IgnoreUnknown=1;K8S_POD_NAME=${id}`,
      CNI_PATH: this.#node.binDir,
    };
    const port = { hostPort: 10_000 + number, containerPort: 80, protocol: "tcp" };
    const runtimeConfig = { portMappings: this.#size.hasPorts ? [port] : [] };
    const call = promisify(execFile)(join(this.#node.binDir, "heddle"), { env });
    call.child.stdin?.end(
      JSON.stringify({ cniVersion: "1.0.0", name: network, type: "heddle", runtimeConfig }),
    );
    await call.catch((cause: { readonly stdout: string }) => {
      throw new Error(`CNI ADD of ${id}: ${cause.stdout}`, { cause });
    });
  }

  #newNamespaces(count: number): number[] {
    const numbers = Array.from({ length: count }, () => this.#count++);
    run(["ip", "-batch", "-"], { input: numbers.map((each) => `netns add ${this.#idOf(each)}\n`).join("") });
    return numbers;
  }

  #idOf(number: number): string {
    return `${this.#name}-${number}`;
  }
}

/** Stores nodes that never connect, with one free block each. */
async function addPeers(store: Store, count: number): Promise<void> {
  const [item] = (await store.range(ipamKeys.network(network))).items;
  const networkCreatedAtMs = item && parseRecord<{ readonly createdAtMs: number }>(item).createdAtMs;
  const claimed = new Set((await store.range("ipam/blocks/")).items.map(({ key }) => key));
  const free = fabricOf(count + claimed.size).remotes.filter(({ prefixes }) =>
    prefixes.every(({ cidr }) => !claimed.has(ipamKeys.block(network, cidr))),
  );
  for (const [i, { name, prefixes, ...identity }] of free.slice(0, count).entries()) {
    const id = `00000000-0000-4000-8000-${i.toString(16).padStart(12, "0")}`;
    const fabric = { ...identity, epoch: 1 };
    const record = {
      name,
      id,
      address: fabric.underlay[0],
      datacenter: "dc1",
      meta: {},
      taggedAddresses: {},
    };
    const claim = { network, networkCreatedAtMs, pool: "10.0.0.0/16", node: name, epoch: 1, serial: i };
    await store.txn({
      success: [
        putRecord(nodesPrefix + name, { ...record, fabric }),
        ...prefixes.map(({ cidr }) =>
          putRecord(ipamKeys.block(network, cidr), { ...claim, cidr, reserved: [] }),
        ),
      ],
    });
  }
}

function ip(netns: string, ...commands: readonly string[]): void {
  run(["nsenter", `--net=/run/netns/${netns}`, "ip", "-batch", "-"], { input: `${commands.join("\n")}\n` });
}
