/**
 * The thread that waits for the disk, so that the event loop never blocks. It opens the file that its first message names,
 * sends its contents, then commits one group at a time and replies after each COMMIT.
 */
import { parentPort } from "node:worker_threads";
import { messageOf } from "../../base/errors/index.ts";
import { presenceCheckMs } from "../../base/files/index.ts";
import { shrinkHeap } from "../../base/memory/index.ts";
import type { Database } from "./database.ts";
import { describeFailure, isUndone } from "./disk-failure.ts";
import { KeptDatabase } from "./kept-database.ts";
import type { DiskOptions, DiskReply, DiskRequest } from "./protocol.ts";

/** The thread returns the garbage of its start once, when the process no longer waits for it. Its heap is always small. */
const shrinkAfterMs = 3000;

const port = parentPort;
port?.once("message", (options: DiskOptions) => serve(options, (reply) => port.postMessage(reply)));

function serve(options: DiskOptions, send: (reply: DiskReply) => void): void {
  const fail = (error: unknown, action: string, undone = isUndone(error)) =>
    send({ kind: "failed", failure: describeFailure(error, action, options.path), undone });

  let kept: KeptDatabase;
  try {
    kept = new KeptDatabase(options, () => send({ kind: "restored" }));
    load(kept.database, send);
  } catch (error) {
    fail(error, "open store");
    return;
  }
  setTimeout(shrinkHeap, shrinkAfterMs).unref();
  /** Returns the error if the file is gone and cannot be written again. */
  const restore = () => {
    try {
      return kept.ensurePresent();
    } catch (error) {
      send({
        kind: "restored",
        error: messageOf(error instanceof Error && error.cause ? error.cause : error),
      });
      return error;
    }
  };
  const watch = setInterval(restore, presenceCheckMs).unref();
  port?.on("message", (request: DiskRequest) => {
    switch (request.kind) {
      case "commit": {
        const absence = restore();
        if (absence) return fail(absence, "write to store", true);
        try {
          kept.commit(request.changes);
          send({ kind: "committed" });
        } catch (error) {
          fail(error, "write to store");
        }
        return;
      }
      case "retire":
        try {
          kept.retire(request.marker);
          return send({ kind: "committed" });
        } catch (error) {
          return fail(error, "replace store", !kept.isRetired);
        }
      case "close":
        clearInterval(watch);
        restore();
        try {
          kept.close();
          send({ kind: "closed" });
        } catch (error) {
          fail(error, "close store");
        }
        port.close();
        return;
      default:
        request satisfies never;
    }
  });
}

function load(database: Database, send: (reply: DiskReply) => void): void {
  for (const page of database.pages()) send({ kind: "page", page });
  send({ kind: "opened", opened: database.head() });
}
