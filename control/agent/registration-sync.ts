/**
 * Keeps the server's record of this node's services and checks equal to the agent's. One message is in flight at a
 * time; later changes go into the next one, so a burst of a thousand registrations takes a few messages.
 *
 * On a new connection, and every `antiEntropyMs`, both sides compare a digest; all registrations are sent only if it
 * differs. After a refusal everything is sent again, with increasing delays. A service that the server has left out is
 * sent again with every message, so each answer lists all such services.
 *
 * Cost: a change that names its records reads only those. Any other one compares all records.
 */
import { backoffMs, type Clock, type Timer } from "../../base/clock/index.ts";
import { guarded } from "../../base/defects/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import type { CheckRecord, ServiceRecord } from "../../registry/index.ts";
import type { ControlClientLimits } from "../limits.ts";
import type { RegistrationSet, Registrations, RegistrationsAck } from "../proto/gen/fabric_pb.ts";
import { canonicalJson, type RegistrationRecords, registrationDigest } from "../registration-digest.ts";
import { decodeError } from "../wire-error.ts";

export interface RecordIds {
  readonly services: Iterable<string>;
  readonly checks: Iterable<string>;
}

/** The agent's own registrations, backed by the agent state of `registry`. */
export interface RegistrationSource {
  /** With `only`, which has IDs from `onChange`, the other records may be left out. */
  registrations(only?: RecordIds): RegistrationRecords;
  /**
   * Called at the first connection. Nothing is sent until it resolves, because the server would delete the records that
   * the source has yet to derive from the server's data. Never rejects.
   */
  whenComplete?(): Promise<unknown>;
  /** Notifies the listener after each change, if possible with the IDs of its records. Returns a function that unsubscribes. */
  onChange(listener: (changed?: RecordIds) => void): () => void;
  /** Receives the result of each attempt to send them; undefined if the server has them. */
  onSynced?(failure: FabricError | undefined): void;
  /** Receives the services that the server has left out, by ID, with every answer. */
  onRefused?(refused: ReadonlyMap<string, FabricError>): void;
}

type Body = Registrations["body"];
type Texts = Map<string, string>;

interface InFlight {
  readonly sequence: bigint;
  readonly kind: "probe" | "full" | "delta";
  readonly services: Texts;
  readonly checks: Texts;
  readonly version: number;
}

interface Waiter {
  readonly version: number;
  readonly resolve: (revision: number) => void;
  readonly reject: (error: FabricError) => void;
}

export class RegistrationSync {
  readonly #source: RegistrationSource;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #limits: ControlClientLimits;
  readonly #onFailure: (error: FabricError) => void;
  readonly #stopListening: () => void;
  readonly #waiters = new Set<Waiter>();
  #send: ((sequence: bigint, body: Body) => void) | undefined;
  /** State that the server has after the message in flight; undefined when unknown. */
  #acked: Pick<InFlight, "services" | "checks"> | undefined;
  /** The records that may differ from that state; undefined if any may. */
  #changed: Record<keyof RecordIds, Set<string>> | undefined;
  #inFlight: InFlight | undefined;
  #sequence = 0n;
  #version = 1;
  #ackedVersion = 0;
  #failures = 0;
  /** Resolves when the source is complete; `true` from then on. */
  #complete: Promise<void> | true | undefined;
  #timer: Timer | undefined;
  /** The probe waits until no change is pending, because the digests would differ otherwise. */
  #isProbeDue = false;

  constructor(options: {
    readonly source: RegistrationSource;
    readonly clock: Clock;
    readonly random: () => number;
    readonly limits: ControlClientLimits;
    readonly onFailure: (error: FabricError) => void;
  }) {
    this.#source = options.source;
    this.#clock = options.clock;
    this.#random = options.random;
    this.#limits = options.limits;
    this.#onFailure = options.onFailure;
    const advance = guarded("sync registrations", () => this.#failures === 0 && this.#advance());
    this.#stopListening = this.#source.onChange((changed) => {
      this.#version += 1;
      if (!changed || !this.#acked) this.#changed = undefined;
      for (const kind of ["services", "checks"] as const)
        for (const id of changed?.[kind] ?? []) this.#changed?.[kind].add(id);
      // Another listener may have caused this change, whose cause is then reported after it.
      if (changed) queueMicrotask(advance);
      else advance();
    });
  }

  /** True if the server has acknowledged all current registrations. */
  get isSynced(): boolean {
    return this.#acked !== undefined && this.#ackedVersion === this.#version;
  }

  connected(send: (sequence: bigint, body: Body) => void): void {
    this.#send = send;
    this.#failures = 0;
    this.#complete ??=
      this.#source.whenComplete?.().then(() => {
        this.#complete = true;
        if (this.#send) this.#probe();
      }) ?? true;
    if (this.#complete === true) this.#probe();
  }

  disconnected(error: FabricError): void {
    this.#send = undefined;
    this.#acked = undefined;
    this.#inFlight = undefined;
    this.#timer?.cancel();
    for (const waiter of this.#waiters) waiter.reject(error);
    this.#waiters.clear();
  }

  /**
   * Resolves with a store revision that contains all current registrations.
   * @throws CONTROL_UNAVAILABLE, the server's refusal
   */
  flush(): Promise<number> {
    if (!this.#send) {
      return Promise.reject(
        new FabricError(
          "CONTROL_UNAVAILABLE",
          "sync registrations: no server is connected; the agent syncs them after it reconnects",
        ),
      );
    }
    return new Promise((resolve, reject) => {
      this.#waiters.add({ version: this.#version, resolve, reject });
      if (this.#failures > 0) this.#sendFull();
      else this.#advance();
    });
  }

  acknowledged(ack: RegistrationsAck): void {
    const sent = this.#inFlight;
    if (sent?.sequence !== ack.sequence) return;
    this.#inFlight = undefined;
    if (ack.error !== "") {
      this.#failed(refusalOf(ack.error));
      return;
    }
    if (sent.kind === "probe" && !ack.inSync) {
      this.#sendFull();
      return;
    }
    this.#failures = 0;
    this.#source.onSynced?.(undefined);
    const refused = new Map<string, FabricError>();
    for (const [id, text] of Object.entries(ack.refused)) refused.set(id, refusalOf(text));
    this.#source.onRefused?.(refused);
    this.#acked = refused.size === 0 ? sent : withoutTexts(sent, refused);
    if (refused.size > 0) this.#changed = undefined;
    this.#ackedVersion = sent.version;
    for (const waiter of this.#waiters) {
      if (waiter.version > sent.version) continue;
      this.#waiters.delete(waiter);
      waiter.resolve(Number(ack.revision));
    }
    if (sent.kind !== "delta") this.#armProbe();
    this.#advance();
  }

  close(): void {
    this.#stopListening();
    this.disconnected(
      new FabricError("CONTROL_CLOSED", "sync registrations: the client is closed; open a new one"),
    );
  }

  #advance(): void {
    if (!this.#send || this.#inFlight || this.#complete !== true) return;
    if (!this.#acked) this.#sendFull();
    else if (this.#ackedVersion < this.#version || this.#waiters.size > 0) this.#sendDelta(this.#acked);
    else if (this.#isProbeDue) this.#probe();
  }

  #read(only?: RecordIds): RegistrationRecords {
    this.#changed = { services: new Set(), checks: new Set() };
    return this.#source.registrations(only);
  }

  #probe(): void {
    const records = this.#read();
    this.#transmit("probe", textsOf(records), { case: "probe", value: registrationDigest(records) });
  }

  #sendFull(): void {
    if (!this.#send || this.#inFlight) return;
    const texts = textsOf(this.#read());
    this.#transmit("full", texts, {
      case: "full",
      value: {
        $typeName: "heddle.control.v1.RegistrationSet",
        services: [...texts.services.values()],
        checks: [...texts.checks.values()],
        removedServices: [],
        removedChecks: [],
      },
    });
  }

  #sendDelta(acked: Pick<InFlight, "services" | "checks">): void {
    const only = this.#changed;
    const texts = textsOf(this.#read(only));
    this.#transmit("delta", acked, {
      case: "delta",
      value: {
        $typeName: "heddle.control.v1.RegistrationSet",
        services: putChanged(acked.services, texts.services),
        checks: putChanged(acked.checks, texts.checks),
        removedServices: deleteMissing(acked.services, texts.services, only?.services),
        removedChecks: deleteMissing(acked.checks, texts.checks, only?.checks),
      },
    });
  }

  #transmit(kind: InFlight["kind"], texts: Pick<InFlight, "services" | "checks">, body: Body): void {
    if (kind !== "delta") this.#timer?.cancel();
    const bytes = body.case === "full" || body.case === "delta" ? bytesOf(body.value) : 0;
    // An oversized message is refused here, because sending it would close the whole session.
    if (bytes > this.#limits.registrationsMaxBytes) {
      this.#failed(tooLarge(bytes, this.#limits));
      return;
    }
    this.#sequence += 1n;
    this.#inFlight = { ...texts, sequence: this.#sequence, kind, version: this.#version };
    this.#send?.(this.#sequence, body);
  }

  /** Rejects pending flushes and schedules a full retry. */
  #failed(error: FabricError): void {
    this.#timer?.cancel();
    this.#acked = undefined;
    this.#failures += 1;
    for (const waiter of this.#waiters) waiter.reject(error);
    this.#waiters.clear();
    const { registrationRetryMinMs, registrationRetryMaxMs } = this.#limits;
    const waitMs = backoffMs(registrationRetryMinMs, registrationRetryMaxMs, this.#failures - 1);
    this.#timer = this.#clock.setTimer(waitMs * (0.5 + this.#random() / 2), () => this.#sendFull());
    this.#source.onSynced?.(error);
    this.#onFailure(error);
  }

  #armProbe(): void {
    this.#isProbeDue = false;
    const waitMs = this.#limits.antiEntropyMs * (1 + this.#random() / 4);
    this.#timer = this.#clock.setTimer(waitMs, () => {
      this.#isProbeDue = true;
      this.#advance();
    });
  }
}

function refusalOf(text: string): FabricError {
  return (
    decodeError(text) ??
    new FabricError("CONTROL_PROTOCOL", "sync registrations: the server rejected the request", {
      fix: "install the same release on agent and server",
    })
  );
}

/** Makes these services and their checks count as changed. Their IDs stay, because the server may have earlier records. */
function withoutTexts({ services, checks }: InFlight, ids: ReadonlyMap<string, unknown>) {
  const isLeftOut = (check: string) => ids.has((JSON.parse(check) as CheckRecord).serviceId);
  return {
    services: new Map([...services].map(([id, json]) => [id, ids.has(id) ? "" : json])),
    checks: new Map([...checks].map(([id, json]) => [id, isLeftOut(json) ? "" : json])),
  };
}

function textsOf({ services, checks }: RegistrationRecords): Pick<InFlight, "services" | "checks"> {
  const byId = (records: readonly (ServiceRecord | CheckRecord)[]) => {
    const texts = new Map<string, string>();
    for (const record of records)
      texts.set(record.id, writtenTexts.getOrInsertComputed(record, canonicalJson));
    return texts;
  };
  return { services: byId(services), checks: byId(checks) };
}

/** Caches each record's JSON: records are immutable, and of thousands usually one is new. */
const writtenTexts = new WeakMap<object, string>();

function bytesOf({ services, checks }: RegistrationSet): number {
  return [...services, ...checks].reduce((sum, json) => sum + Buffer.byteLength(json) + framingBytes, 0);
}

/** Maximum framing overhead per record in a message. */
const framingBytes = 8;

function tooLarge(bytes: number, { registrationsMaxBytes: max }: ControlClientLimits): FabricError {
  return new FabricError(
    "CONTROL_LIMIT",
    `sync registrations: the services and checks of this node have ${bytes} bytes, the maximum is ${max}`,
    {
      fix: "register fewer, or shorten metadata and check outputs",
      details: { limit: "registrationsMaxBytes", max, bytes },
    },
  );
}

/** Returns the texts that were new to `known`. */
function putChanged(known: Texts, current: Texts): string[] {
  const changed = [...current].filter(([id, json]) => known.get(id) !== json);
  for (const [id, json] of changed) known.set(id, json);
  return changed.map(([, json]) => json);
}

/** Returns the IDs that it has deleted from `known`. */
function deleteMissing(known: Texts, current: Texts, among: Iterable<string> = known.keys()): string[] {
  return [...among].filter((id) => !current.has(id) && known.delete(id));
}
