/** Containers that stay on their hosts, and the probes between them. */
import { type Attachment, CniRuntime } from "../../../lab/cni-runtime.ts";
import { waitFor } from "../../../lab/command.ts";
import type { Container } from "../../../lab/container.ts";
import type { Host } from "../../../lab/host.ts";
import { pairsOf, pings, resolves } from "../../status/probes.ts";
import type { LiveProbe } from "../../status/watch.ts";
import { steadyName } from "./rig-watch.ts";

interface Resident extends Attachment {
  readonly ips: readonly string[];
  readonly mtu: number;
}

let containerCount = 0;

export class Residents {
  readonly #network: string;
  readonly #living = new Map<Host, Resident>();

  constructor(network: string) {
    this.#network = network;
  }

  /** Attaches a container, which replaces the host's previous one in the probes. @throws CniCallError */
  async attach(host: Host): Promise<void> {
    const container = host.addContainer(`r${containerCount++}`);
    const { ips = [] } = await this.#runtime(host).add(container.attachment);
    const [{ mtu }] = JSON.parse(container.run(["ip", "-j", "link", "show", "eth0"])) as [{ mtu: number }];
    const addresses = ips.map(({ address }) => address.replace(/\/.*/, "")).toSorted();
    this.#living.set(host, { ...container.attachment, ips: addresses, mtu });
  }

  /** Attaches a new container, and deletes the previous one when the new one works. */
  async recreate(host: Host): Promise<void> {
    const previous = this.#on(host);
    await waitFor(`a container on ${host.name}`, () => this.attach(host).then(() => true));
    for (const { kind, ends, works } of this.probes)
      if (ends.includes(host.name)) await waitFor(`${kind} (${ends.join(", ")})`, works);
    await waitFor(`a DEL on ${host.name}`, () =>
      this.#runtime(host)
        .del(previous)
        .then(() => true),
    );
  }

  /** Small packets in each family and large ones between all pairs, and a name in each container. */
  get probes(): LiveProbe[] {
    const between = pairsOf([...this.#living.keys()]).flatMap(([from, to]) => {
      const ends = [from.name, to.name, this.#network];
      const send = (family: number, isLarge = false) =>
        pings(this.#on(from).netns, this.#on(to).ips[family] ?? "", isLarge ? this.#on(from).mtu : undefined);
      return [
        ...this.#on(to).ips.map(
          (_, family): LiveProbe => ({ kind: "packets", ends, works: () => send(family) }),
        ),
        { kind: "large packets", ends, works: () => send(0, true) } satisfies LiveProbe,
      ];
    });
    const names = [...this.#living.keys()].map(
      (host): LiveProbe => ({
        kind: "names",
        ends: [host.name],
        works: () => resolves(this.#on(host).netns, "169.254.1.1", 53, steadyName),
      }),
    );
    return [...between, ...names];
  }

  /** Returns a probe that attaches a container and removes it again. */
  newcomer(host: Host): LiveProbe {
    let container: Container | undefined;
    const works = async () => {
      container ??= host.addContainer(`r${containerCount++}`);
      const attachment = { containerId: `new${containerCount++}`, netns: container.netns };
      await this.#runtime(host).add(attachment);
      await this.#runtime(host).del(attachment);
      return true;
    };
    return { kind: "addresses", ends: [host.name, this.#network], works };
  }

  #on(host: Host): Resident {
    const resident = this.#living.get(host);
    if (!resident) throw new Error(`${host.name} has no container in ${this.#network}`);
    return resident;
  }

  #runtime({ binDir, enter }: Host): CniRuntime {
    const network = this.#network;
    const conf = { cniVersion: "1.1.0", name: network, plugins: [{ type: "heddle", network }] };
    return new CniRuntime({ binDirs: [binDir], conf, enter, timeoutMs: 8000 });
  }
}
