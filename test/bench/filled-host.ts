/** A host in its own network namespace, with `heddle up`, containers and peers. Its fast path is on, as after `heddle init`. */
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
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
  readonly node: UpNode;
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
    await node.restart((store) => addPeers(store, size.peers));
    await host.#fill(size.containers - warmupStarts);
    await node.restart();
    await host.#fill(size.containers);
    return host;
  }

  private constructor(name: string, size: HostSize, node: UpNode) {
    this.#name = name;
    this.#size = size;
    this.node = node;
  }

  get pid(): number {
    return this.node.pid;
  }

  addContainer(): void {
    const id = this.#newNamespace();
    const env = {
      CNI_COMMAND: "ADD",
      CNI_CONTAINERID: id,
      CNI_NETNS: `/run/netns/${id}`,
      CNI_IFNAME: "eth0",
      // The container gets a name in DNS.
      CNI_ARGS: `IgnoreUnknown=1;K8S_POD_NAME=${id}`,
      CNI_PATH: this.node.binDir,
    };
    const port = { hostPort: 10_000 + this.#count, containerPort: 80, protocol: "tcp" };
    const runtimeConfig = { portMappings: this.#size.hasPorts ? [port] : [] };
    const input = JSON.stringify({ cniVersion: "1.0.0", name: network, type: "heddle", runtimeConfig });
    run([join(this.node.binDir, "heddle")], { env, input });
  }

  /** Adds a container to a bridge, as Docker does. */
  addOtherVeth(): void {
    const id = this.#newNamespace();
    ip(this.#name, `link add v${id} master docker0 up type veth peer name eth0 netns ${id}`);
    ip(id, "link set eth0 up");
  }

  /** The namespaces end with the sandbox. */
  stop(): Promise<void> {
    return this.node.stop();
  }

  async #fill(containers: number): Promise<void> {
    while (this.#count < containers) {
      this.addContainer();
      await nextTurn();
    }
  }

  #newNamespace(): string {
    const id = `${this.#name}-${this.#count++}`;
    run(["ip", "netns", "add", id]);
    return id;
  }
}

/** Stores nodes that never connect, with one block each. */
async function addPeers(store: Store, count: number): Promise<void> {
  const [item] = (await store.range(ipamKeys.network(network))).items;
  const networkCreatedAtMs = item && parseRecord<{ readonly createdAtMs: number }>(item).createdAtMs;
  for (const [i, { name, prefixes, ...identity }] of fabricOf(count).remotes.entries()) {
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
