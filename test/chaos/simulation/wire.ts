/**
 * A simulated TCP connection: each direction is ordered, without loss or duplicates. During a partition,
 * messages wait silently, as if retransmitted. Messages to a frozen process wait in its kernel. A process
 * that closes or dies notifies its peer with a final message. A powered-off machine sends nothing; its peer
 * finds out when a message reaches the next process there.
 */
import type { Life } from "./life.ts";
import type { Simulation } from "./simulation-state.ts";

interface Message {
  readonly label: string;
  readonly deliver: () => void;
}

/** One end of the connection: its sender and its close handler. */
interface End {
  readonly life: Life;
  readonly queue: Message[];
  readonly closers: (() => void)[];
  isOpen: boolean;
}

export class Wire {
  readonly #simulation: Simulation;
  readonly #ends: readonly [End, End];

  constructor(simulation: Simulation, near: Life, far: Life) {
    this.#simulation = simulation;
    const end = (life: Life): End => ({ life, queue: [], closers: [], isOpen: true });
    this.#ends = [end(near), end(far)];
    for (const { life } of this.#ends) void life.ended.then(() => this.close(life));
  }

  isOpen(life: Life): boolean {
    return this.#of(life).isOpen;
  }

  send(from: Life, label: string, deliver: () => void): void {
    const end = this.#of(from);
    if (end.isOpen) this.#queue(end, { label, deliver });
  }

  /** Called once, when this end closes. */
  onClose(life: Life, closer: () => void): void {
    const end = this.#of(life);
    if (end.isOpen) end.closers.push(closer);
    else closer();
  }

  /** Closes this end, which then receives no more events. */
  close(life: Life): void {
    const end = this.#of(life);
    if (!end.isOpen) return;
    this.#shut(end);
    if (life.isAlive) {
      this.#queue(end, { label: "end", deliver: () => this.#shut(this.#peer(end)) });
      return;
    }
    end.queue.length = 0;
    if (!life.machine.isOff) this.#simulation.start(this.#reset(end, this.#peer(end)));
  }

  #shut(end: End): void {
    if (!end.isOpen) return;
    end.isOpen = false;
    for (const closer of end.closers) closer();
  }

  #of(life: Life): End {
    const [near, far] = this.#ends;
    return near.life === life ? near : far;
  }

  #peer(end: End): End {
    const [near, far] = this.#ends;
    return near === end ? far : near;
  }

  #queue(end: End, message: Message): void {
    end.queue.push(message);
    if (end.queue.length === 1) this.#simulation.start(this.#carry(end));
  }

  async #carry(from: End): Promise<void> {
    const { scheduler, network } = this.#simulation;
    const to = this.#peer(from);
    const { machine } = to.life;
    for (let [message] = from.queue; message; [message] = from.queue) {
      await scheduler.point(from.life, `⇒ ${machine.name} ${message.label}`);
      await network.passable(from.life.machine.name, machine.name);
      if (!to.life.isAlive) {
        // A powered-off machine does not respond; a restarted process resets the connection.
        await machine.on();
        return this.#reset(to, from);
      }
      await machine.awake();
      from.queue.shift();
      if (to.isOpen) message.deliver();
      else if (from.isOpen) return this.#reset(to, from);
    }
  }

  async #reset(from: End, to: End): Promise<void> {
    const { scheduler, network } = this.#simulation;
    if (!to.isOpen || !to.life.isAlive) return;
    await scheduler.point(to.life, `⇐ ${from.life.machine.name} reset`);
    await network.passable(from.life.machine.name, to.life.machine.name);
    to.queue.length = 0;
    this.#shut(to);
  }
}
