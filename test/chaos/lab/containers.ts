/**
 * Churns containers on every host as a runtime does: retry ADD until it succeeds, wait, then retry DEL until
 * it succeeds. A container owns its address from the ADD response until DEL is called, and each result is
 * compared with all live containers. Container IDs are never reused and a successful DEL is never repeated,
 * so any leak stays visible.
 *
 * A host that loses its disk forgets its containers, which become "ghosts". No journal records their
 * addresses, but no other container may get them during the run, because the node's previous blocks stay
 * claimed until the node lease ends.
 */
import type { Random } from "../../fuzz/mutate.ts";
import type { Container } from "../../lab/container.ts";
import type { Host } from "../../lab/host.ts";
import { network, type Rig } from "./rig.ts";
import { wait } from "./wait.ts";

const conf = JSON.stringify({ cniVersion: "1.1.0", name: network, type: "heddle", network });
/** Pause between attempts of an ADD or DEL, during the faults and after recovery. */
const retryMs = 250;
/** Time for which a DEL is still repeated after the end. */
const lastDelMs = 30_000;

/** One container from ADD to DEL. Its namespace may be reused. */
interface Life {
  readonly id: string;
  readonly host: Host;
  readonly container: Container;
}

export interface Living extends Life {
  readonly ips: readonly string[];
}

export interface ContainerCounts {
  adds: number;
  addsRefused: number;
  dels: number;
  delsRefused: number;
}

export class Containers {
  readonly counts: ContainerCounts = { adds: 0, addsRefused: 0, dels: 0, delsRefused: 0 };
  /** One line per pair of containers that had the same address at the same time. */
  readonly doubled: string[] = [];
  readonly #rig: Rig;
  readonly #living = new Map<string, Living>();
  readonly #ghosts: Living[] = [];
  /** How often each host lost its disk. */
  readonly #losses = new Map<Host, number>();
  /** Containers for which ADD was called and no DEL has succeeded. */
  readonly #open = new Set<Life>();
  #lives = 0;
  #ending = false;
  #giveUpMs = Number.POSITIVE_INFINITY;

  constructor(rig: Rig) {
    this.#rig = rig;
    rig.onWiped((host) => this.#wiped(host));
  }

  get living(): readonly Living[] {
    return [...this.#living.values()];
  }

  /** Containers that were recorded on a lost disk. */
  get ghosts(): number {
    return this.#ghosts.length;
  }

  /** Churns at most slots × hosts containers until `end` is called. Containers that are live then remain. */
  async churn(random: Random, slots: number): Promise<void> {
    const lives = this.#rig.hosts.flatMap((host) =>
      Array.from({ length: slots }, (_, index) => this.#slot(host, host.addContainer(`c${index}`), random)),
    );
    await Promise.all(lives);
  }

  end(): void {
    this.#ending = true;
    this.#giveUpMs = performance.now() + lastDelMs;
  }

  /** Deletes every remaining container and waits for the responses. */
  async deleteAll(timeoutMs: number): Promise<void> {
    const endMs = performance.now() + timeoutMs;
    for (const life of this.#open)
      while (!(await this.#del(life)))
        if (performance.now() > endMs) throw new Error(`DEL of ${life.id} was not answered`);
  }

  async #slot(host: Host, container: Container, random: Random): Promise<void> {
    while (!this.#ending) {
      const life = { id: `${container.id}-${this.#lives++}`, host, container };
      while (!(await this.#add(life)) && !this.#ending && random(3) > 0);
      await wait(random(1500));
      // Keep some containers alive at the end, to compare them with the leases.
      if (this.#ending) return;
      // A ghost is a problem in the status until its DEL, so a begun DEL is finished.
      while (!(await this.#del(life))) if (performance.now() > this.#giveUpMs) return;
      await wait(random(500));
    }
  }

  async #add(life: Life): Promise<boolean> {
    this.#open.add(life);
    const losses = this.#losses.get(life.host);
    const { status, stdout } = await this.#call("ADD", life);
    if (status !== 0) {
      this.counts.addsRefused++;
      await wait(retryMs);
      return false;
    }
    this.counts.adds++;
    const { ips } = JSON.parse(stdout) as { ips: { address: string }[] };
    const own: Living = { ...life, ips: ips.map(({ address }) => address.replace(/\/\d+$/, "")) };
    for (const [others, whose] of [
      [this.#living.values(), "had it"],
      [this.#ghosts, "holds it from before a disk loss"],
    ] as const)
      for (const other of others)
        for (const ip of other.ips)
          if (other.id !== own.id && own.ips.includes(ip))
            this.doubled.push(`${ip}: ${own.id} got it while ${other.id} ${whose}`);
    // It may have been answered before the disk was lost.
    if (this.#losses.get(life.host) === losses) this.#living.set(own.id, own);
    else this.#ghosts.push(own);
    return true;
  }

  #wiped(host: Host): void {
    this.#losses.set(host, (this.#losses.get(host) ?? 0) + 1);
    for (const living of this.#living.values()) {
      if (living.host !== host) continue;
      this.#living.delete(living.id);
      this.#ghosts.push(living);
    }
  }

  async #del(life: Life): Promise<boolean> {
    this.#living.delete(life.id);
    const { status } = await this.#call("DEL", life);
    if (status === 0) {
      this.counts.dels++;
      this.#open.delete(life);
    } else {
      this.counts.delsRefused++;
      await wait(retryMs);
    }
    return status === 0;
  }

  #call(command: "ADD" | "DEL", { id, host, container: { netns } }: Life) {
    const variables = { CNI_COMMAND: command, CNI_CONTAINERID: id, CNI_NETNS: netns };
    return this.#rig.cni(host).run("heddle", { ...variables, CNI_IFNAME: "eth0" }, conf);
  }
}
