/** Lets containers send to one receiver all the time, and notices when two of them arrive there under one address. */
import type { Container } from "./container.ts";
import { Datagrams } from "./datagrams.ts";
import { addressesOf, type Member } from "./test-cluster.ts";

const port = 8125;
const roundMs = 200;

export class AddressWitness {
  readonly conflicts = new Set<string>();
  /** The addresses under which several containers have arrived, one after the other. */
  readonly reused = new Set<string>();
  readonly #datagrams = new Datagrams();
  readonly #targets: readonly string[];
  readonly #containers = new Set<Container>();
  readonly #lastUsers = new Map<string, string>();
  readonly #timer = setInterval(() => this.#round(), roundMs);
  #sent: (ReturnType<Datagrams["sender"]> & { readonly netns: string })[] = [];

  constructor(receiver: Member) {
    this.#targets = addressesOf(receiver.result);
    this.#datagrams.listen(receiver.container, port);
  }

  add(container: Container): void {
    this.#containers.add(container);
  }

  delete(container: Container): void {
    this.#containers.delete(container);
  }

  close(): void {
    clearInterval(this.#timer);
    this.#datagrams.close();
  }

  #round(): void {
    const users = new Map<string, string>();
    for (const sender of this.#sent) {
      const { netns } = sender;
      const source = sender.arrival()?.source;
      sender[Symbol.dispose]();
      if (source === undefined) continue;
      if (users.has(source)) this.conflicts.add(`${source}: ${users.get(source)} and ${netns}`);
      if ((this.#lastUsers.get(source) ?? netns) !== netns) this.reused.add(source);
      for (const each of [users, this.#lastUsers]) each.set(source, netns);
    }
    this.#sent = [...this.#containers].flatMap((from) =>
      this.#targets.map((to) => ({ netns: from.netns, ...this.#datagrams.sender({ from, to, port }) })),
    );
    for (const { send } of this.#sent) send();
  }
}
