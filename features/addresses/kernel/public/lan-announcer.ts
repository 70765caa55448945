/**
 * Runs the elections of this node (election.ts) on its links, and keeps the addresses that it wins there. Linux then
 * answers ARP and neighbour discovery itself, without any setting.
 *
 * Always holds: frames are read before timers are checked, so a stalled process never mistakes its own pause for the
 * silence of another node. Actions run in order, so an address is on the link before it is announced.
 *
 * A node gives up the addresses of a link without carrier. Linux would go on answering for them on its other links.
 *
 * Cost: two broadcasts and one renewal per held address and second, and two reads per LAN every `lanPollMs`.
 */
import { cidrFamily, familyBits, familyOf, type Ip, type Mac } from "../../../../base/addr/index.ts";
import { type Clock, every, type Timer } from "../../../../base/clock/index.ts";
import { type Fault, faultOf } from "../../../../base/errors/index.ts";
import {
  type Address,
  applyAll,
  type Kernel,
  type LanPort,
  type ReceivedLanMessage,
} from "../../../../kernel/index.ts";
import { type Action, Election, type Signal, signalKinds } from "./election.ts";
import type { Lan } from "./lans.ts";

export interface LanAnnouncerOptions {
  readonly kernel: Pick<Kernel, "apply" | "openLanPort">;
  readonly clock: Clock;
  /** The floating addresses that an earlier run has left. */
  readonly inherited: readonly Address[];
  /** Called when this node has taken an address or given it up. */
  readonly onChange: (address: Ip, link: string, isHeld: boolean) => void;
}

export interface LanCandidacy {
  readonly address: Ip;
  readonly link: string;
  readonly isHeld: boolean;
  /** Another host that answers for the address. */
  readonly rival: Mac | undefined;
  /** A lost carrier, or the latest refusal of the kernel until an action succeeds. */
  readonly failure: Fault | undefined;
}

interface Candidate {
  readonly address: Ip;
  readonly election: Election;
  lan: Lan;
  isHeld: boolean;
  failure: Fault | undefined;
}

interface OpenPort {
  readonly port: LanPort;
  contactAtMs: number;
  askedAtMs: number;
  hasCarrier: boolean;
  carrierReadAtMs: number;
}

/** Interval at which a node reads ARP and neighbour discovery while it can serve a public address of a LAN. */
const lanPollMs = 50;
const carrierPollMs = 250;
const noCarrier = {
  summary: "it is down or has no carrier",
  fix: "check its cable and its port on the switch",
};

export class LanAnnouncer {
  readonly #options: LanAnnouncerOptions;
  readonly #candidates = new Map<Ip, Candidate>();
  readonly #ports = new Map<string, OpenPort>();
  #desired: ReadonlyMap<Ip, Lan> = new Map();
  #ownMacs: ReadonlySet<Mac> = new Set();
  #inherited: readonly Address[];
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;

  constructor(options: LanAnnouncerOptions) {
    this.#options = options;
    this.#inherited = options.inherited;
  }

  /** Replaces the addresses that this node can serve. */
  set(desired: ReadonlyMap<Ip, Lan>, ownMacs: ReadonlySet<Mac>): void {
    this.#desired = desired;
    this.#ownMacs = ownMacs;
    this.#timer ??= every(lanPollMs, this.#options.clock, () => this.#work());
    // A withdrawn address must leave its link before the balancing table opens the node's ports there.
    this.#work();
  }

  candidacies(): readonly LanCandidacy[] {
    const nowMs = this.#options.clock.monotonicMs();
    const desired = [...this.#candidates.values()].filter(({ address }) => this.#desired.has(address));
    return desired.map(({ address, lan, isHeld, election, failure: refusal }) => {
      const failure = this.#ports.get(portKey(lan))?.hasCarrier === false ? noCarrier : refusal;
      return { address, link: lan.link, isHeld, rival: election.rival(nowMs), failure };
    });
  }

  /** Leaves the addresses on their links, for the next run. */
  async close(): Promise<void> {
    this.#timer?.cancel();
    await this.#running;
    for (const each of this.#candidates.values())
      await this.#run(each, each.election.suspend(this.#options.clock.monotonicMs()));
    for (const { port } of this.#ports.values()) port.close();
  }

  #work(): void {
    this.#running ??= this.#turn().finally(() => {
      this.#running = undefined;
    });
  }

  async #turn(): Promise<void> {
    await this.#adjust();
    const nowMs = this.#options.clock.monotonicMs();
    const steps: (readonly [Candidate, readonly Action[]])[] = [];
    for (const open of this.#ports.values()) {
      if (nowMs - open.carrierReadAtMs < carrierPollMs) continue;
      open.carrierReadAtMs = nowMs;
      open.hasCarrier = open.port.hasCarrier();
    }
    for (const [key, open] of this.#ports)
      for (const message of open.port.receive()) {
        if (this.#ownMacs.has(message.mac)) continue;
        open.contactAtMs = nowMs;
        const candidate = this.#candidates.get(message.note ? message.target : message.source);
        if (candidate && portKey(candidate.lan) === key)
          steps.push([candidate, deliver(candidate, message, nowMs)]);
      }
    for (const candidate of this.#candidates.values()) {
      // A node that cannot listen would take an address that is in use.
      const open = this.#open(candidate);
      if (!open) continue;
      const { address, election } = candidate;
      const canServe = open.hasCarrier && this.#desired.has(address);
      if (canServe) election.resume();
      steps.push([candidate, canServe ? election.tick(nowMs, open.contactAtMs) : election.resign(nowMs)]);
    }
    for (const [candidate, actions] of steps) await this.#run(candidate, actions);
    if (this.#desired.size > 0 || this.#candidates.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Starts and ends elections until they match the desired addresses. */
  async #adjust(): Promise<void> {
    const desired = this.#desired;
    const nowMs = this.#options.clock.monotonicMs();
    for (const [address, candidate] of this.#candidates) {
      const lan = desired.get(address);
      if (lan && portKey(lan) === portKey(candidate.lan)) candidate.lan = lan;
      else {
        await this.#run(candidate, candidate.election.resign(nowMs));
        if (lan || candidate.election.isOver(nowMs)) this.#candidates.delete(address);
      }
    }
    const inherited = this.#inherited;
    this.#inherited = [];
    const kept = inherited.filter(({ ip, linkIndex }) => desired.get(ip)?.linkIndex === linkIndex);
    for (const { linkIndex: link, ip, prefix } of inherited.filter((each) => !kept.includes(each)))
      await this.#options.kernel.apply([{ op: "address.delete", link, ip, prefix }]);
    for (const [address, lan] of desired) {
      if (this.#candidates.has(address)) continue;
      const election = new Election(
        address,
        lan.mac,
        kept.some(({ ip }) => ip === address),
      );
      this.#candidates.set(address, { address, lan, election, isHeld: false, failure: undefined });
    }
    const used = new Set([...this.#candidates.values()].map(({ lan }) => portKey(lan)));
    for (const [key, { port }] of this.#ports) if (!used.has(key) && this.#ports.delete(key)) port.close();
  }

  #open(candidate: Candidate): OpenPort | undefined {
    const { lan, address } = candidate;
    const known = this.#ports.get(portKey(lan));
    if (known) return known;
    try {
      const port = this.#options.kernel.openLanPort?.({ ...lan, family: familyOf(address) });
      const never = Number.NEGATIVE_INFINITY;
      if (port)
        this.#ports.set(portKey(lan), {
          port,
          contactAtMs: never,
          askedAtMs: never,
          hasCarrier: port.hasCarrier(),
          carrierReadAtMs: never,
        });
    } catch (error) {
      candidate.failure = faultOf(error);
    }
    return this.#ports.get(portKey(lan));
  }

  /** After a refusal the other actions are dropped: a node without the address must not send heartbeats. */
  async #run(candidate: Candidate, actions: readonly Action[]): Promise<void> {
    try {
      for (const action of actions) await this.#take(candidate, action);
      if (actions.length > 0) candidate.failure = undefined;
    } catch (error) {
      candidate.failure = faultOf(error);
    }
  }

  async #take(candidate: Candidate, action: Action): Promise<void> {
    const { kernel, clock, onChange } = this.#options;
    const { address, lan } = candidate;
    const open = this.#ports.get(portKey(lan));
    const entry = { link: lan.linkIndex, ip: address, prefix: familyBits(familyOf(address)) };
    switch (action.kind) {
      case "query":
      case "announce": {
        const source = action.kind === "query" ? lan.source : address;
        return open?.port.send({ source, target: address, note: noteOf(action.signal) });
      }
      case "ask witnesses":
        // The elections of one turn share the answers.
        if (!open || clock.monotonicMs() - open.askedAtMs < lanPollMs / 2) return;
        open.askedAtMs = clock.monotonicMs();
        for (const target of lan.witnesses) open.port.send({ source: lan.source, target });
        return;
      case "put":
      case "delete": {
        const isHeld = action.kind === "put";
        await applyAll(kernel, [
          isHeld
            ? { op: "address.put", ...entry, floating: { lifetimeSeconds: action.lifetimeSeconds } }
            : { op: "address.delete", ...entry },
        ]);
        if (candidate.isHeld !== isHeld) onChange(address, lan.link, isHeld);
        candidate.isHeld = isHeld;
        return;
      }
      default:
        action satisfies never;
    }
  }
}

function deliver(
  { election }: Candidate,
  { mac, note }: ReceivedLanMessage,
  nowMs: number,
): readonly Action[] {
  if (!note) election.answered(mac, nowMs);
  const kind = note && signalKinds[note.readUInt8(0)];
  if (!note || !kind) return [];
  return election.receive(
    mac,
    { kind, term: note.readUInt32BE(1), lifetimeSeconds: note.readUInt8(5) || undefined },
    nowMs,
  );
}

/** Other releases read this form: the index of the kind, the term, and the lifetime or 0. */
function noteOf({ kind, term, lifetimeSeconds = 0 }: Signal): Buffer {
  const note = Buffer.alloc(6);
  note.writeUInt8(lifetimeSeconds, note.writeUInt32BE(term, note.writeUInt8(signalKinds.indexOf(kind))));
  return note;
}

function portKey({ linkIndex, mac, subnet }: Lan): string {
  return `${linkIndex} ${mac} ${cidrFamily(subnet)}`;
}
