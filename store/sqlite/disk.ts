/**
 * The main thread's handle on the disk thread: open, one commit at a time, close.
 *
 * Always holds: each commit gets exactly one reply, even when the thread fails. The thread keeps the process alive only
 * while a caller waits for a reply.
 */
import { Worker } from "node:worker_threads";
import { detach } from "../../base/defects/index.ts";
import { FabricError, faultOfMessage } from "../../base/errors/index.ts";
import { announceRestoration, ownFile } from "../../base/files/index.ts";
import type { StoreItem } from "../store.ts";
import type { CommitOutcome, Disk } from "./group-commit.ts";
import { itemsOf } from "./item-pages.ts";
import type { MoveMarker } from "./move-marker.ts";
import type { Changes, DiskOptions, DiskReply, DiskRequest, Opened } from "./protocol.ts";

export interface OpenedDisk {
  readonly disk: WorkerDisk;
  readonly opened: Opened;
  readonly items: readonly StoreItem[];
}

/** Threads that wait for their file. */
const spareThreads = new Set<Worker>();

/**
 * Starts threads for the files that `work` will open, so that they get ready on another core while this one loads code.
 * Those that it has not used end with it.
 */
export async function withDiskThreads<T>(count: number, work: () => Promise<T>): Promise<T> {
  for (let started = 0; started < count; started++) {
    const thread = newThread();
    // The replacement of a failed thread reports the error.
    spareThreads.add(thread.on("error", () => spareThreads.delete(thread)));
  }
  try {
    return await work();
  } finally {
    for (const thread of spareThreads) detach("end a disk thread", thread.terminate());
    spareThreads.clear();
  }
}

function newThread(): Worker {
  // Options of the main thread, such as a test runner's loader, do not apply to this thread.
  return new Worker(ownFile(import.meta.dirname, "disk-thread.ts"), { execArgv: [] });
}

export class WorkerDisk implements Disk {
  readonly #worker: Worker;
  readonly #path: string;
  #waiting: ((reply: DiskReply) => void) | undefined;
  #reject: ((error: FabricError) => void) | undefined;
  /** The reason why no more replies will come. */
  #dead: FabricError | undefined;
  #closing: Promise<void> | undefined;

  private constructor(options: DiskOptions) {
    this.#path = options.path;
    this.#worker = spareThreads.values().next().value ?? newThread();
    spareThreads.delete(this.#worker);
    this.#worker.postMessage(options);
    this.#worker.on("message", (reply: DiskReply) => {
      if (reply.kind === "restored") announceRestoration({ ...reply, path: this.#path });
      else this.#waiting?.(reply);
    });
    this.#worker.on("error", (error) => this.#died(error));
    this.#worker.on("exit", () => this.#died(undefined));
  }

  /** @throws STORE_LOCKED, STORE_CORRUPT, STORE_SCHEMA_NEWER, STORE_UNAVAILABLE */
  static async open(options: DiskOptions): Promise<OpenedDisk> {
    const disk = new WorkerDisk(options);
    const items: StoreItem[] = [];
    const reply = await disk.#wait((message) => {
      if (message.kind !== "page") return true;
      items.push(...itemsOf(message.page));
      return false;
    });
    if (reply.kind === "opened") return { disk, opened: reply.opened, items };
    throw disk.#failure(reply);
  }

  commit(changes: Changes): Promise<CommitOutcome> {
    return this.#change({ kind: "commit", changes });
  }

  /** Replaces the file by the marker. No commit may be in progress. */
  retire(marker: MoveMarker): Promise<CommitOutcome> {
    return this.#change({ kind: "retire", marker });
  }

  async #change(request: DiskRequest): Promise<CommitOutcome> {
    try {
      const reply = await this.#ask(request);
      if (reply.kind === "committed") return { kind: "committed" };
      const undone = reply.kind === "failed" && reply.undone;
      return { kind: undone ? "undone" : "unknown", error: this.#failure(reply) };
    } catch (error) {
      return { kind: "unknown", error: error as FabricError };
    }
  }

  /** Resolves when the thread has ended and the file is released. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    if (this.#dead) return;
    const ended = new Promise((resolve) => this.#worker.once("exit", resolve));
    const reply = await this.#ask({ kind: "close" });
    this.#worker.ref();
    await ended;
    if (reply.kind !== "closed") throw this.#failure(reply);
  }

  #ask(request: DiskRequest): Promise<DiskReply> {
    const reply = this.#wait(() => true);
    if (!this.#dead) this.#worker.postMessage(request);
    return reply;
  }

  /** Waits for the next reply that `accept` accepts. */
  #wait(accept: (reply: DiskReply) => boolean): Promise<DiskReply> {
    if (this.#dead) return Promise.reject(this.#dead);
    this.#worker.ref();
    return new Promise((resolve, reject) => {
      this.#reject = reject;
      this.#waiting = (reply) => {
        if (!accept(reply)) return;
        this.#waiting = undefined;
        this.#worker.unref();
        resolve(reply);
      };
    });
  }

  #died(cause: unknown): void {
    this.#dead ??= new FabricError(
      "STORE_UNAVAILABLE",
      `write to store ${this.#path}: its disk thread has stopped`,
      { fix: "restart Heddle", cause, details: { path: this.#path } },
    );
    this.#reject?.(this.#dead);
  }

  #failure(reply: DiskReply): FabricError {
    if (reply.kind === "failed") {
      const { code, fix, details } = reply.failure;
      return new FabricError(code, faultOfMessage(reply.failure).summary, { fix, details });
    }
    return new FabricError(
      "STORE_UNAVAILABLE",
      `talk to store ${this.#path}: unexpected reply "${reply.kind}"`,
    );
  }
}
